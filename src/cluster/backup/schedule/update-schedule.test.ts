import { once } from "node:events";
import { createServer } from "node:http";
import { afterAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { fortress, fortressOnProxmox } from "../../../../test/fixtures/talos/castle.ts";
import { createProxmoxInfrastructure } from "../../infrastructure/proxmox.ts";
import { Secret } from "../../../support/secret.ts";
import { SCHEDULE_FILES } from "../../../formats/backup/schedule.ts";
import { confirmScheduleEarly, resolveAccess } from "./update-schedule.ts";
import type { CastleContext } from "../../context/context.ts";

const server = createServer(({ headers: { authorization = "" }, method }, response) => {
  const isAllowed =
    authorization.includes("=good/") || (authorization.includes("=reader/") && method === "GET");
  response.writeHead(isAllowed ? 200 : 403).end("<ListBucketResult/>");
}).listen(0, "127.0.0.1");
await once(server, "listening");
afterAll(() => void server.close());

const endpoint = `http://127.0.0.1:${z.object({ port: z.int() }).parse(server.address()).port}`;
const stored = { endpoint, region: "here", accessKey: "stored", secretKey: "old" };
const emptyStore = memoryStore();
const store = { ...emptyStore, get: () => Promise.resolve(new Secret(JSON.stringify(stored))) };

function createContext(env: CastleContext["env"]): CastleContext {
  return {
    castle: {
      ...fortress,
      backup: { to: "s3://backups", schedule: "@daily", volumes: { include: ["*/*"] }, maxAgeHours: 26 },
    },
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

describe("before a running node is changed", () => {
  const backup = {
    to: "s3://backups",
    schedule: "@daily",
    volumes: { include: ["*/*"] },
    maxAgeHours: 26,
    keep: 14,
  };
  const installed = { place: backup.to, s3: stored, retention: { count: 14 }, recipient: "age1" };

  async function confirm(
    section: typeof backup | undefined,
    access: typeof stored | undefined,
    status = 200,
  ) {
    const data = { [SCHEDULE_FILES.settings]: Buffer.from(JSON.stringify(installed)).toString("base64") };
    const api = await StubApi.open(() => ({ status, body: { metadata: { name: "backup" }, data } }));
    onTestFinished(() => api.close());
    const secrets = memoryStore();
    await secrets.put({ kubeconfig: api.kubeconfig, "backup-credentials": await store.get() });
    const { hypervisor } = fortressOnProxmox;
    if (hypervisor.kind !== "proxmox") throw new Error("expected Proxmox");
    const proxmox = createProxmoxInfrastructure(fortressOnProxmox, hypervisor, () => new Secret(""));
    const run = {
      castle: { ...fortressOnProxmox, ...(section && { backup: section }) },
      store: secrets,
      infrastructure: { ...proxmox, api: async () => [{ host: "127.0.0.1", port: api.port }] as const },
      signal: new AbortController().signal,
    };
    return confirmScheduleEarly(run, access);
  }

  it.each([
    ["stop the scheduled backups to s3://backups", undefined, undefined],
    ["keep the last 3 backups instead of the last 14", { ...backup, keep: 3 }, stored],
  ])("an outdated checkout does not %s", async (what, section, access) => {
    await expect(confirm(section, access)).rejects.toMatchObject({
      code: "lifecycle/needs-yes",
      message: expect.stringContaining(what),
    });
  });

  it.each([
    ["the schedule is unchanged", backup, stored, 200],
    ["only the key in the environment differs", backup, { ...stored, accessKey: "other" }, 200],
    ["the API fails", { ...backup, keep: 3 }, stored, 500],
  ])("nothing is asked if %s", async (_, section, access, status) => {
    await expect(confirm(section, access, status)).resolves.toBeUndefined();
  });
});
