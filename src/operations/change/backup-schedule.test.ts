import { once } from "node:events";
import { createServer } from "node:http";
import { afterAll, expect, it, vi } from "vitest";
import { z } from "zod";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { Secret } from "../../support/secret.ts";
import { resolveAccess } from "./backup-schedule.ts";
import type { CastleContext } from "../../context/context.ts";

const server = createServer(({ headers: { authorization = "" }, method }, response) => {
  const isAllowed =
    authorization.includes("=good/") || (authorization.includes("=reader/") && method === "GET");
  response.writeHead(isAllowed ? 200 : 403).end();
}).listen(0, "127.0.0.1");
await once(server, "listening");
afterAll(() => void server.close());

const endpoint = `http://127.0.0.1:${z.object({ port: z.int() }).parse(server.address()).port}`;
const stored = { endpoint, region: "here", accessKey: "stored", secretKey: "old" };
const emptyStore = { get: () => Promise.resolve(undefined) };
const store = { get: () => Promise.resolve(new Secret(JSON.stringify(stored))) };

function createContext(env: CastleContext["env"]): CastleContext {
  return {
    castle: { ...fortress, backup: { to: "s3://backups", schedule: "@daily", maxAgeHours: 26 } },
    env: { AWS_ENDPOINT_URL_S3: endpoint, AWS_SECRET_ACCESS_KEY: "new", ...env },
    cwd: "",
    executable: "",
    node: "",
    path: "",
    text: "",
    folder: "",
    uid: 0,
    signal: new AbortController().signal,
    now: () => new Date(),
    report: vi.fn<CastleContext["report"]>(),
  };
}

it("offers a key that can write to the bucket", async () => {
  const access = await resolveAccess(createContext({ AWS_ACCESS_KEY_ID: "good" }), store);
  expect(access).toMatchObject({ accessKey: "good", secretKey: "new" });
});

it.each([
  ["AWS_ACCESS_KEY_ID is not set", {}, 0],
  ["403", { AWS_ACCESS_KEY_ID: "other" }, 1],
  ["403", { AWS_ACCESS_KEY_ID: "reader" }, 1],
  ["would expire", { AWS_ACCESS_KEY_ID: "good", AWS_SESSION_TOKEN: "token" }, 1],
])("keeps the stored key, and fails without one: %s", async (reason, env, warnings) => {
  const context = createContext(env);
  expect(await resolveAccess(context, store)).toEqual(stored);
  expect(context.report).toHaveBeenCalledTimes(warnings);
  await expect(resolveAccess(context, emptyStore)).rejects.toMatchObject({
    code: "backup/schedule",
    message: expect.stringContaining(reason),
  });
});
