import { mkdtemp, readFile, rm, stat } from "node:fs/promises";
import { type Server, createServer } from "node:http";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { secretStoreSuite } from "../../../test/fixtures/secret-store-suite.ts";
import { type InfisicalServer, serveInfisical, writeInfisicalSettings } from "../../lab/infisical/server.ts";
import { Secret } from "../../support/secret.ts";
import { type InfisicalSettings, infisicalStore } from "./infisical.ts";

describe("Infisical, through its official SDK and a test server,", () => {
  let folder = "";
  let server: InfisicalServer;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-infisical-"));
    server = await serveInfisical({ folder, port: 0 });
  });
  afterEach(async () => {
    await server.close();
    await rm(folder, { recursive: true });
  });

  const store = (change: Partial<InfisicalSettings> = {}) =>
    infisicalStore({
      url: server.url,
      project: server.project,
      environment: "prod",
      castle: "fortress",
      login: () => ({ clientId: server.clientId, clientSecret: new Secret(server.clientSecret) }),
      ...change,
    });

  secretStoreSuite(() => () => store());

  it("separates the clusters of one project", async () => {
    await store().put({ "talos-secrets": new Secret("one") });
    await store({ castle: "keep" }).put({ "talos-secrets": new Secret("two") });
    expect((await store().get("talos-secrets"))?.reveal()).toBe("one");
    expect(await store({ castle: "keep", environment: "dev" }).get("talos-secrets")).toBeUndefined();
  });

  it("does not overwrite what another cluster with the same name has just stored", async () => {
    const [one, two] = [store(), store()];
    await Promise.all([one.list(), two.list()]);
    await one.put({ "talos-secrets": new Secret("one") });
    await expect(two.put({ "talos-secrets": new Secret("two") })).rejects.toMatchObject({
      code: "secrets/conflict",
    });
    await two.put({ kubeconfig: new Secret("the same for both") });
    await one.put({ kubeconfig: new Secret("later") });
    expect((await store().get("kubeconfig"))?.reveal()).toBe("later");
  });

  it("keeps secrets across a server restart, in files that only the owner can read", async () => {
    await store().put({ kubeconfig: new Secret("kept") });
    await server.close();
    server = await serveInfisical({ folder, port: 0 });
    expect((await store().get("kubeconfig"))?.reveal()).toBe("kept");
    expect(await readFile(join(folder, "vault.json"), "utf8")).toContain("kept");
    expect((await stat(join(folder, "vault.json"))).mode & 0o777).toBe(0o600);
    expect((await stat(join(folder, "identity.json"))).mode & 0o777).toBe(0o600);
  });

  it("reports a refused request with a fix", async () => {
    const wrong = { clientId: server.clientId, clientSecret: new Secret("0".repeat(64)) };
    await expect(store({ login: () => wrong }).get("kubeconfig")).rejects.toMatchObject({
      code: "secrets/refused",
      message: expect.stringContaining("Invalid credentials"),
      hint: expect.stringContaining("INFISICAL_UNIVERSAL_AUTH_CLIENT_SECRET"),
    });
    await expect(store({ project: "nothing" }).list()).rejects.toMatchObject({
      code: "secrets/refused",
      hint: expect.stringContaining("project nothing"),
    });
    await expect(store({ castle: "no/folder" }).put({ kubeconfig: new Secret("x") })).rejects.toMatchObject({
      code: "secrets/refused",
      details: { status: 422 },
    });
  });

  it("distinguishes a mistyped environment from a cluster that has no secrets yet", async () => {
    const mistyped = {
      code: "secrets/refused",
      message: expect.stringMatching(/no environment production .* dev, staging, prod/),
      hint: expect.stringContaining("secrets.infisical.environment"),
    };
    await expect(store({ environment: "production" }).get("kubeconfig")).rejects.toMatchObject(mistyped);
    await expect(store({ environment: "production" }).list()).rejects.toMatchObject(mistyped);
    expect(await store({ environment: "staging" }).list()).toEqual([]);
  });

  it("fails if the identity can write but not read, and names the missing permission", async () => {
    await store().put({ "talos-secrets": new Secret("bundle") });
    await writeInfisicalSettings(server, {
      permissions: [
        { subject: "secrets", action: ["create", "edit"], secretPath: "/castle/**" },
        { subject: "secrets", action: ["describeSecret", "readValue"], secretPath: "/elsewhere" },
        { subject: "secret-folders", action: ["create"], secretPath: "/**" },
      ],
    });
    const unreadable = {
      code: "secrets/refused",
      message: expect.stringContaining("can only write there, not read"),
      hint: expect.stringContaining("Read Value"),
    };
    const bundle = { "talos-secrets": new Secret("another") };
    await expect(store().put(bundle)).rejects.toMatchObject(unreadable);
    // A castle that is new there is not begun either: its secrets would never come back.
    await expect(store({ castle: "keep" }).put(bundle)).rejects.toMatchObject(unreadable);
  });

  it("gets a new token if the old one expires during the run", async () => {
    await writeInfisicalSettings(server, { accessTokenTTL: 60 });
    const run = store();
    await run.put({ kubeconfig: new Secret("early") });
    vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 120_000 });
    try {
      await run.put({ kubeconfig: new Secret("late") });
    } finally {
      vi.useRealTimers();
    }
    expect((await store().get("kubeconfig"))?.reveal()).toBe("late");
  });

  it("distinguishes a locked identity from a wrong secret", async () => {
    const wrong = { clientId: server.clientId, clientSecret: new Secret("0".repeat(64)) };
    for (const _ of [1, 2, 3]) {
      await expect(store({ login: () => wrong }).list()).rejects.toMatchObject({ details: { status: 401 } });
    }
    await expect(store().list()).rejects.toMatchObject({
      code: "secrets/refused",
      message: expect.stringContaining("has temporarily locked this machine identity"),
      hint: expect.stringContaining("lockout"),
    });
  });

  it("asks for permission to create its folder only if the folder is missing", async () => {
    const secrets = ["describeSecret", "readValue", "create", "edit"] as const;
    const permissions = [
      { subject: "secrets" as const, action: [...secrets], secretPath: "/castle/fortress" },
    ];
    await writeInfisicalSettings(server, { permissions });
    const put = () => store().put({ kubeconfig: new Secret("x") });
    await expect(put()).rejects.toMatchObject({
      code: "secrets/refused",
      message: expect.stringContaining("create the folder /castle/fortress"),
      hint: expect.stringContaining("Create on Secret Folders for /castle in environment prod"),
    });
    const folder = { subject: "secret-folders" as const, action: ["create" as const], secretPath: "/castle" };
    await writeInfisicalSettings(server, { permissions: [folder, ...permissions], writes: "approval" });
    await expect(put()).rejects.toMatchObject({ message: expect.stringContaining("requires approval") });
    await writeInfisicalSettings(server, { permissions });
    await put();
    expect((await store().get("kubeconfig"))?.reveal()).toBe("x");
  });

  it("reports a server that serves reads but fails on writes", async () => {
    await store().put({ kubeconfig: new Secret("old") });
    await writeInfisicalSettings(server, { writes: "fail" });
    const run = store();
    await expect(run.put({ kubeconfig: new Secret("new") })).rejects.toMatchObject({
      code: "secrets/unreachable",
      message: expect.stringContaining("serves reads but fails on writes (500)"),
    });
    expect((await run.get("kubeconfig"))?.reveal()).toBe("old");
  });

  // The SDK alone would try for longer than a test may take.
  it("reports a server that does not respond", async () => {
    await server.close();
    await expect(store().get("kubeconfig")).rejects.toMatchObject({
      code: "secrets/unreachable",
      message: expect.stringContaining("ECONNREFUSED"),
    });
    server = await serveInfisical({ folder, port: 0 });
  });

  it("treats a server error as an unreachable server", async () => {
    await withServer(503, async (url) => {
      await expect(store({ url }).get("kubeconfig")).rejects.toMatchObject({ code: "secrets/unreachable" });
    });
  });
});

async function withServer(status: number, work: (url: string) => Promise<void>): Promise<void> {
  const broken: Server = createServer((_request, response) => {
    response.writeHead(status).end("upstream is down");
  });
  broken.listen(0, "127.0.0.1");
  await once(broken, "listening");
  try {
    const bound = broken.address();
    if (bound === null || typeof bound === "string") throw new Error("it listens on a port");
    await work(`http://127.0.0.1:${bound.port}`);
  } finally {
    broken.closeAllConnections();
    broken.close();
  }
}
