import { mkdtemp, readFile, rm, stat } from "node:fs/promises";
import { type Server, createServer } from "node:http";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { InfisicalSDK } from "@infisical/sdk";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { secretStoreSuite } from "../../../test/fixtures/secret-store-suite.ts";
import { type InfisicalServer, serveInfisical } from "../../lab/infisical/server.ts";
import { writeInfisicalSettings } from "../../../test/fixtures/infisical-settings.ts";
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

  /** As a person does in Infisical's web interface. */
  const openEditor = async () => {
    const client = await new InfisicalSDK({ siteUrl: server.url }).auth().universalAuth.login(server);
    const place = { projectId: server.project, environment: "prod", secretPath: "/castle/fortress" };
    return {
      read: () => client.secrets().getSecret({ ...place, secretName: "value-A" }),
      edit: (change: { secretValue?: string; secretComment?: string }) =>
        client.secrets().updateSecret("value-A", { ...place, ...change }),
    };
  };

  it("reads what a person has edited, and keeps their comment", async () => {
    await store().put({ "value-A": new Secret("plain") });
    const { read, edit } = await openEditor();
    expect(await read()).toMatchObject({ secretValue: "plain", secretComment: "" });
    await edit({ secretValue: 'castle-json:" a "', secretComment: "Ask Kim" });
    expect((await store().get("value-A"))?.reveal()).toBe('castle-json:" a "');
    await store().put({ "value-A": new Secret(" a ") });
    expect((await store().get("value-A"))?.reveal()).toBe(" a ");
    expect((await read()).secretComment).toMatch(/^Ask Kim\n/);
    await edit({ secretValue: 'castle-json:" b "' });
    expect((await store().get("value-A"))?.reveal()).toBe(" b ");
    for (const secretValue of ["typed", '" quoted "', "castle-json:1"]) {
      await edit({ secretValue });
      expect((await store().get("value-A"))?.reveal()).toBe(secretValue);
    }
  });

  it("warns when it stores an encoded value, which other programs would use as it is", async () => {
    const events: unknown[] = [];
    for (const value of ["plain", "hunter2 ", "hunter2 "])
      await store({ report: (one) => events.push(one) }).put({ "value-A": new Secret(value) });
    expect(events).toMatchObject([
      { type: "warning", message: expect.stringMatching(/value-A is stored encoded/) },
    ]);
    expect(JSON.stringify(events)).not.toContain("hunter");
  });

  it("writes the other entries if one is too large, and names it", async () => {
    const values = { "value-A": new Secret('"'.repeat(600_000)), "volumes-key": new Secret("key") };
    await expect(
      store().put({ ...values, "value-B": new Secret("x".repeat(1_000_000)) }),
    ).rejects.toMatchObject({
      message: expect.stringMatching(/value-A .* 1 MiB/),
      details: { unwritten: ["value-A"] },
    });
    expect((await store().list()).map(({ name }) => name)).toEqual(["value-B", "volumes-key"]);
  });

  it.each([
    ["value-A", "value-A-former-20260102T030405Z"],
    ["value-A", "value-A-conflict-20260102T030405000Z"],
    ["volumes-key", "former-volumes-keys"],
  ] as const)("does not overwrite %s if %s is rejected", async (name, copy) => {
    await store().put({ [name]: new Secret("old") });
    await writeInfisicalSettings(server, {
      permissions: [{ subject: "secrets", action: ["read", "edit"], secretPath: "/**" }],
    });
    await expect(store().put({ [name]: new Secret("new"), [copy]: new Secret("old") })).rejects.toThrow(
      "create",
    );
    expect((await store().get(name))?.reveal()).toBe("old");
  });

  it("lets only one of two simultaneous first writes win, also if the loser gets 500", async () => {
    await writeInfisicalSettings(server, { duplicateStatus: 500 });
    const put = (bundle: string) =>
      store()
        .put({ "talos-secrets": new Secret(bundle) })
        .then(
          () => bundle,
          (error) => error.code,
        );
    const results = await Promise.all([put("one"), put("two")]);
    expect(new Set(results)).toEqual(
      new Set([(await store().get("talos-secrets"))?.reveal(), "secrets/conflict"]),
    );
  });

  it("logs in once for all stores of a process", async () => {
    const calls = vi.spyOn(globalThis, "fetch");
    onTestFinished(() => calls.mockRestore());
    await Promise.all([store().list(), store().list()]);
    await store().put({ kubeconfig: new Secret("x") });
    expect(
      calls.mock.calls.filter(([url]) => typeof url === "string" && url.endsWith("/login")),
    ).toHaveLength(1);
  });

  it("does not lock out other computers with an outdated client secret", async () => {
    const outdated = { clientId: server.clientId, clientSecret: new Secret("outdated") };
    for (const _ of [1, 2, 3, 4])
      await expect(store({ login: () => outdated }).list()).rejects.toThrow("Invalid credentials");
    expect(await store().list()).toEqual([]);
  });

  it("names the setting of a project that rejects castle's names", async () => {
    await writeInfisicalSettings(server, { enforceCapitalization: true });
    await expect(store().put({ kubeconfig: new Secret("x") })).rejects.toMatchObject({
      hint: expect.stringContaining("capitalization"),
    });
  });

  it("refuses the answers of a server that is too old", async () => {
    const answer = { accessToken: "token", secrets: [{ secretKey: "kubeconfig", secretValue: "hunter2" }] };
    await withServer(200, JSON.stringify(answer), async (url) => {
      await expect(store({ url }).list()).rejects.toMatchObject({
        code: "secrets/refused",
        message: expect.stringContaining("updatedAt"),
        hint: expect.stringContaining("v0.154"),
      });
    });
  });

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
      vi.setSystemTime(Date.now() + 120_000);
      expect(await store().list()).toHaveLength(1);
    } finally {
      vi.useRealTimers();
    }
    expect((await store().get("kubeconfig"))?.reveal()).toBe("late");
  });

  it("distinguishes a locked identity from a wrong secret", async () => {
    for (const secret of ["one", "two", "three"]) {
      const wrong = { clientId: server.clientId, clientSecret: new Secret(secret) };
      await expect(store({ login: () => wrong }).list()).rejects.toMatchObject({ details: { status: 401 } });
    }
    await expect(store().list()).rejects.toMatchObject({
      code: "secrets/refused",
      message: expect.stringContaining("has temporarily locked this machine identity"),
      hint: expect.stringContaining("lockout"),
    });
    vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 301_000 });
    onTestFinished(() => void vi.useRealTimers());
    expect(await store().list()).toEqual([]);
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
    await withServer(503, "upstream is down", async (url) => {
      await expect(store({ url }).get("kubeconfig")).rejects.toMatchObject({ code: "secrets/unreachable" });
    });
  });
});

async function withServer(status: number, body: string, work: (url: string) => Promise<void>): Promise<void> {
  const broken: Server = createServer((_request, response) => {
    response.writeHead(status).end(body);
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
