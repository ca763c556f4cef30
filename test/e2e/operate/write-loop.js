// Creates five ConfigMaps per second, each over its own connection, and prints each outcome as a line of JSON.
// The first line of standard input has the server and the credentials, and its end stops the loop.
import { request } from "node:https";
import { createInterface } from "node:readline";

const lines = createInterface({ input: process.stdin });
lines.once("line", (line) => {
  const { server, prefix, ...tls } = JSON.parse(line);
  let count = 0;
  const timer = setInterval(() => {
    const name = `${prefix}-${(count += 1)}`;
    const at = Date.now();
    const print = (outcome) =>
      process.stdout.write(`${JSON.stringify({ name, at, end: Date.now(), outcome })}\n`);
    const options = { ...tls, method: "POST", agent: false, signal: AbortSignal.timeout(15_000) };
    request(`${server}/api/v1/namespaces/default/configmaps`, options, (response) => {
      response.on("error", () => undefined).resume();
      print(response.statusCode === 201 ? "200" : String(response.statusCode));
    })
      .on("error", (error) => print(error.code))
      .setHeader("content-type", "application/json")
      .end(JSON.stringify({ metadata: { name } }));
  }, 200);
  lines.once("close", () => clearInterval(timer));
});
