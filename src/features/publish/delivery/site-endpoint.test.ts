import { once } from "node:events";
import { createServer } from "node:http";
import { expect, it } from "vitest";
import { createWebEndpoint } from "./site-endpoint.ts";

it("a response that exceeds the size limit fails, and is not read to its end", async () => {
  const server = createServer((request, response) => {
    response.end(request.url === "/long" ? Buffer.alloc(1_000_000) : "short");
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const bound = server.address();
  const port = typeof bound === "object" && bound !== null ? bound.port : 0;
  const { request } = createWebEndpoint({
    host: "blog.example",
    secure: false,
    at: { host: "127.0.0.1", port },
    keepAlive: false,
    maxBytes: 1_000,
  });
  const { signal } = new AbortController();
  try {
    expect(await request("/", signal)).toMatchObject({ status: 200 });
    await expect(request("/long", signal)).rejects.toMatchObject({
      message: "http://blog.example/long does not respond: more than 1000 bytes",
    });
  } finally {
    server.close();
  }
});
