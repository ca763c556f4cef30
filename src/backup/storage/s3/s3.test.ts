import { once } from "node:events";
import { createServer } from "node:http";
import { expect, it } from "vitest";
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
