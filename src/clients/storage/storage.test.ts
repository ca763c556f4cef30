import { expect, it } from "vitest";
import { serveOnLoopback } from "../../../test/fixtures/loopback-server.ts";
import { resticError } from "../../cluster/backup/volumes/restic-errors.ts";
import { Secret } from "../../support/secret.ts";
import { createS3Storage } from "./s3/s3.ts";

/** @returns the hints for a refused upload: castle's own, and that for restic, which prints the code only without a message */
async function refuse(status: number, code: string, message: string) {
  const { url, requests } = await serveOnLoopback((_, response) =>
    response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`),
  );
  const key = new Secret("key");
  const storage = createS3Storage({
    endpoint: url,
    bucket: "backups",
    prefix: "",
    credentials: { accessKey: "id", secretKey: key, region: "us-east-1" },
    now: () => new Date(),
    signal: new AbortController().signal,
    pause: async () => undefined,
  });
  const own = await storage.write("a", Buffer.of()).catch(({ hint }) => String(hint));
  const output = `Save(<data/1a>) returned error, retrying after 1s: client.PutObject: ${message || `Error response code ${code}.`}`;
  const restic = resticError({ storage, castle: "fort", key }, { exitCode: 1, output }).hint;
  return { own, restic, attempts: requests.length };
}

it.each([
  ["Backblaze B2", 403, "AccessDenied", "Cannot upload files, storage cap exceeded."],
  ["MinIO's quota", 400, "XMinioAdminBucketQuotaExceeded", "Bucket quota exceeded"],
  ["MinIO's disk", 507, "XMinioStorageFull", "Storage backend has reached its minimum free drive threshold."],
  ["Ceph", 403, "QuotaExceeded", ""],
  ["Garage's size", 403, "AccessDenied", "Forbidden: Bucket size quota is reached, maximum total size"],
  ["Garage's objects", 403, "AccessDenied", "Forbidden: Object quota is reached"],
  ["Versity", 403, "QuotaExceeded", "Your request was denied due to quota exceeded."],
  [
    "Storj",
    403,
    "StorageLimitExceeded",
    "You have reached your Storj project storage limit on the Satellite.",
  ],
  ["any server", 507, "InsufficientStorage", ""],
])("calls a bucket full at once: %s", async (_, status, code, message) => {
  const hint = expect.stringMatching(/is full: raise .*quota.*old versions/);
  expect(await refuse(status, code, message)).toEqual({ own: hint, restic: hint, attempts: 1 });
});

it.each([
  [403, "InvalidAccessKeyId", "The AWS Access Key Id you provided does not exist in our records.", /KEY_ID/],
  [403, "RequestRateLimitExceeded", "Your account exceeded the limit for PUT requests.", /./],
  [
    403,
    "AccessDenied",
    "Cannot download file, download bandwidth or transaction (Class B) cap exceeded.",
    /./,
  ],
  [503, "SlowDown", "Please reduce your request rate.", /busy/],
])("does not call it full after %i %s", async (status, code, message, hint) => {
  const { own, restic } = await refuse(status, code, message);
  expect(own).toMatch(hint);
  expect(JSON.stringify([own, restic])).not.toMatch(/full|prune/);
});
