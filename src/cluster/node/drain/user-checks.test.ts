import { createServer, type Server } from "node:http";
import { afterEach, expect, test } from "vitest";
import { findFailingUserChecks } from "./user-checks.ts";

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

async function serve(status: number): Promise<string> {
  const server = createServer((_request, response) => response.writeHead(status).end());
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("the server has no TCP port");
  return `http://127.0.0.1:${address.port}/`;
}

test("user checks report failing URLs and commands with the reason, but not passing ones", async () => {
  const { signal } = new AbortController();
  const [well, sick] = [await serve(200), await serve(503)];
  expect(await findFailingUserChecks([{ url: well }, { command: "true" }], signal)).toEqual([]);
  const found = await findFailingUserChecks([{ url: sick }, { command: "echo slow >&2; exit 3" }], signal);
  expect(found.map(({ object, message }) => `${object}: ${message}`)).toEqual([
    `${sick}: it returns HTTP 503`,
    expect.stringMatching(/^echo slow.*failed with exit code 3: slow$/),
  ]);
});
