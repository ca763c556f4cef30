import { describe, expect, it } from "vitest";
import { startHangingServer } from "../../../../test/fixtures/hanging-server.ts";
import { serveOnLoopback } from "../../../../test/fixtures/loopback-server.ts";
import { Secret } from "../../../support/secret.ts";
import { resticEnvironment } from "../../../cluster/backup/volumes/repository.ts";
import type { S3Connection } from "./client.ts";
import { createS3Storage } from "./s3.ts";

type Response = readonly [status: number, headers?: Record<string, string>, body?: string];

const NOW = new Date("2027-01-05T03:00:00Z");
const sum = (numbers: readonly number[]) => numbers.reduce((one, other) => one + other, 0);

/** The last response is repeated. Pauses are recorded, and take no time. */
async function open(responses: readonly Response[], path = "", settings: Partial<S3Connection> = {}) {
  const { url, requests } = await serveOnLoopback((_, response) => {
    const [status, headers, body] = responses[requests.length - 1] ?? responses.at(-1) ?? [200];
    response.sendDate = false;
    response.writeHead(status, headers).end(body);
  });
  const pauses: number[] = [];
  const storage = createS3Storage({
    endpoint: `${url}${path}`,
    bucket: "backups",
    prefix: "",
    credentials: { accessKey: "id", secretKey: new Secret("key"), region: "us-east-1" },
    now: () => NOW,
    signal: new AbortController().signal,
    pause: async (milliseconds) => void pauses.push(milliseconds),
    ...settings,
  });
  return { storage, pauses, requests, write: () => storage.write("a", Buffer.from("x")) };
}

describe.each([408, 429, 500, 502, 503])("status %i", (status) => {
  it("does not fail a write if it passes", async () => {
    const { write, requests } = await open([...Array.from({ length: 6 }, (): Response => [status]), [200]]);
    await write();
    expect(requests).toHaveLength(7);
  });

  it("is retried for a minute with growing pauses, and is not blamed on the key", async () => {
    const { write, pauses } = await open([[status]]);
    await expect(write()).rejects.toMatchObject({
      message: expect.stringContaining(`${status}`),
      hint: expect.not.stringContaining("KEY"),
    });
    expect(Math.round(sum(pauses) / 1000)).toBe(60);
    expect(pauses).toEqual([...new Set(pauses)].toSorted((one, other) => one - other));
  });
});

it.each([
  [{ "retry-after": "7" }, 7_000],
  [{ "retry-after": "60" }, 60_000],
  [{ "retry-after": "Tue, 05 Jan 2027 03:00:12 GMT" }, 12_000],
  [{ "retry-after": "Tue, 05 Jan 2027 03:05:12 GMT", date: "Tue, 05 Jan 2027 03:05:09 GMT" }, 3_000],
  [{ "retry-after": "Tue, 05 Jan 2027 02:00:00 GMT" }, 200],
  [{ "retry-after": "0" }, 200],
  [{ "retry-after": "soon" }, 200],
])("after %j, the pause is %i ms", async (headers, pause) => {
  const { write, pauses } = await open([[429, headers], [200]]);
  await write();
  expect(pauses).toEqual([pause]);
});

it("neither waits for an hour nor retries too early", async () => {
  const { write, requests } = await open([[503, { "retry-after": "3600" }]]);
  await expect(write()).rejects.toMatchObject({ hint: expect.stringContaining("in 3600 s") });
  expect(requests).toHaveLength(1);
});

it.each([
  [400, true],
  [403, true],
  [301, false],
  [405, false],
  [409, false],
])("status %i is final; it is blamed on the key: %s", async (status, isBlamed) => {
  const { write, requests } = await open([[status]]);
  await expect(write()).rejects.toSatisfy(({ hint }) => String(hint).includes("ACCESS_KEY") === isBlamed);
  expect(requests).toHaveLength(1);
});

it("a pause ends with the command", async () => {
  const stop = new AbortController();
  const { url } = await serveOnLoopback((_, response) => {
    response.writeHead(503, { "retry-after": "60" }).end(() => setTimeout(() => stop.abort(), 50));
  });
  const { write } = await open([], "", { endpoint: url, signal: stop.signal, pause: undefined });
  await expect(write()).rejects.toMatchObject({ name: "AbortError" });
});

describe("with a deadline", () => {
  it("a busy server is reported before it", async () => {
    const { storage, pauses } = await open([[503]], "", { deadline: 4_000 });
    await expect(storage.list()).rejects.toThrow("503");
    expect(pauses).toEqual([200, 1_000]);
  });

  it("a server that hangs is reported", async () => {
    const { storage } = await open([], "", { endpoint: (await startHangingServer()).url, deadline: 50 });
    await expect(storage.list()).rejects.toThrow("did not respond within 0.05 s");
  });
});

describe("an endpoint with a path", () => {
  it.each([
    [404, "<Error><Code>NoSuchKey</Code></Error>"],
    [200, "<html>The server's console</html>"],
  ])("is refused before anything is written, if a listing gets %i", async (status, body) => {
    const { write, storage, requests } = await open([[status, {}, body]], "/backups");
    const refusal = {
      message: expect.stringContaining("has the path /backups"),
      hint: expect.stringMatching(/AWS_ENDPOINT_URL_S3=http:\/\/127.0.0.1:\d+,/),
    };
    await expect(write()).rejects.toMatchObject(refusal);
    await expect(storage.list()).rejects.toMatchObject(refusal);
    await expect(storage.read("a")).rejects.toMatchObject(refusal);
    expect(requests.map(({ method }) => method)).not.toContain("PUT");
  });

  it("works if the server has its API there, but not for restic", async () => {
    const { write, storage, requests } = await open([[200, {}, "<ListBucketResult/>"]], "/storage/v1/s3");
    await write();
    await write();
    expect(requests.map(({ method }) => method)).toEqual(["GET", "PUT", "PUT"]);
    expect(requests[1]?.url).toBe("/storage/v1/s3/backups/a");
    expect(() => resticEnvironment({ storage, castle: "fort", key: new Secret("") })).toThrow(
      "has the path /storage/v1/s3",
    );
  });
});

it.each(["<html>Sign in</html>", "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"])(
  "does not take %s for a bucket without backups",
  async (body) => {
    const { storage } = await open([[200, {}, body]]);
    await expect(storage.list()).rejects.toThrow("did not return a complete listing");
  },
);
