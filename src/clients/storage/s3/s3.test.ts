import { once } from "node:events";
import { createServer } from "node:http";
import { expect, it, onTestFinished, vi } from "vitest";
import { serveOnLoopback } from "../../../../test/fixtures/loopback-server.ts";
import { Secret } from "../../../support/secret.ts";
import { createS3Storage } from "./s3.ts";

it("a listing fails if the server keeps returning the same page", async () => {
  const page =
    "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>x</NextContinuationToken></ListBucketResult>";
  const server = createServer((_request, response) => void response.end(page)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const bound = server.address();
  if (bound === null || typeof bound === "string") throw new Error("it listens on a port");
  try {
    const shelf = createS3Storage({
      endpoint: `http://127.0.0.1:${bound.port}`,
      bucket: "backups",
      prefix: "fortress/",
      credentials: { accessKey: "id", secretKey: new Secret("key"), region: "us-east-1" },
      now: () => new Date(),
      signal: new AbortController().signal,
    });
    await expect(shelf.list()).rejects.toMatchObject({
      code: "backup/place",
      message: expect.stringContaining("keeps returning the same page"),
    });
  } finally {
    server.closeAllConnections();
    server.close();
  }
});

it("requests go through the proxy", async () => {
  const requests: string[] = [];
  const { url } = await serveOnLoopback(({ method, url: target }, response) => {
    requests.push(`${method} ${target}`);
    response.end();
  });
  vi.stubEnv("http_proxy", url).stubEnv("no_proxy", "other.test");
  onTestFinished(() => void vi.unstubAllEnvs());
  await createS3Storage({
    endpoint: "http://s3.test",
    bucket: "backups",
    prefix: "",
    credentials: { accessKey: "id", secretKey: new Secret("key"), region: "us-east-1" },
    now: () => new Date(),
    signal: new AbortController().signal,
  }).write("one", Buffer.from("content"));
  expect(requests).toEqual(["PUT http://s3.test/backups/one"]);
});
