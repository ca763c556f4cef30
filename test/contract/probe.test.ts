import { once } from "node:events";
import { readFile } from "node:fs/promises";
import type { ServerResponse } from "node:http";
import { createServer } from "node:https";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { buildProbe } from "../fixtures/open-loop/open-loop.ts";

const locate = (name: string) =>
  fileURLToPath(new URL(`../fixtures/talos/fortress-${name}`, import.meta.url));

it.each([
  ["complete", "200", (response: ServerResponse) => response.end("cd")],
  ["cut off", "body: ECONNRESET", (response: ServerResponse) => response.destroy()],
  ["never completed", "body: timeout", () => undefined],
])("the probe reports a body that is %s as %s", async (_, outcome, finish) => {
  const identity = { cert: await readFile(locate("node.crt")), key: await readFile(locate("node.key")) };
  const server = createServer(identity, (_request, response) => {
    response.writeHead(200, { "content-length": 4 }).write("ab", () => finish(response));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = z.object({ port: z.int() }).parse(server.address());
  const options = {
    url: `https://127.0.0.1:${port}/`,
    ca: locate("ca.crt"),
    interval: 600_000,
    timeout: 3_000,
  };

  const probe = execa(buildProbe(), [JSON.stringify(options)]);
  await once(probe.stdout, "data");
  probe.stdin.end();

  expect(JSON.parse((await probe).stdout)).toMatchObject({ outcome });
});
