import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { CastleError } from "../../support/errors/castle-error.ts";
import { type InfisicalServer, serveInfisical } from "../../lab/infisical/server.ts";
import { writeInfisicalSettings } from "../../../test/fixtures/infisical-settings.ts";
import { Secret } from "../../support/secret.ts";
import { encryptedFileStore } from "./encrypted-file.ts";
import { ageIdentity } from "./identity.ts";
import { infisicalStore } from "./infisical.ts";
import { offlineStore } from "./offline-store.ts";
import { formerName } from "../../formats/secrets/names.ts";

describe("a store whose server may be unreachable", () => {
  let folder = "";
  let server: InfisicalServer;
  let warnings: CastleError[] = [];
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-patient-"));
    warnings = [];
    await restoreServer();
  });
  afterEach(async () => {
    await server.close().catch(() => {});
    await rm(folder, { recursive: true });
  });

  const restoreServer = async (port = 0) => {
    server = await serveInfisical({ folder: join(folder, "server"), port });
  };
  const remote = (environment = "prod") =>
    infisicalStore({
      url: server.url,
      project: server.project,
      environment,
      castle: "fortress",
      login: () => ({ clientId: server.clientId, clientSecret: new Secret(server.clientSecret) }),
    });
  const openFile = (machine: string, name: string) =>
    encryptedFileStore({
      path: join(folder, machine, name),
      identity: (locked) => ageIdentity(join(folder, machine, "identity"), undefined, locked),
      now: () => new Date(),
    });
  /** A run on a machine; `strict` as commands that only look have it. */
  const run = (machine = "here", strict = false, environment = "prod") => {
    const encrypted = (name: string) => openFile(machine, name);
    return offlineStore({
      remote: remote(environment),
      earlier: encrypted("earlier"),
      copy: encrypted("copy"),
      waiting: encrypted("waiting"),
      ...(strict ? {} : { onOffline: (away) => warnings.push(away) }),
    });
  };
  const port = () => Number(new URL(server.url).port);

  it("queues writes while the server is unreachable, warns once, and syncs them later", async () => {
    await server.close();
    const away = run();
    expect(await away.get("talos-secrets")).toBeUndefined();
    await away.put({ "talos-secrets": new Secret("bundle") });
    await away.put({ kubeconfig: new Secret("config") });
    expect((await away.get("kubeconfig"))?.reveal()).toBe("config");
    expect((await away.list()).map(({ name, pending }) => [name, pending])).toEqual([
      ["kubeconfig", true],
      ["talos-secrets", true],
    ]);
    expect(warnings.map(({ code }) => code)).toEqual(["secrets/unreachable"]);
    expect((await run().get("talos-secrets"))?.reveal()).toBe("bundle");

    await restoreServer(port());
    expect((await run().sync()).toSorted()).toEqual(["kubeconfig", "talos-secrets"]);
    expect((await remote().get("kubeconfig"))?.reveal()).toBe("config");
    expect(await readdir(join(folder, "here"))).not.toContain("waiting");
    expect(await run().sync()).toEqual([]);
  });

  it("syncs queued writes automatically with the next request", async () => {
    await server.close();
    await run().put({ "talos-secrets": new Secret("bundle") });
    await restoreServer(port());
    await run().put({ kubeconfig: new Secret("config") });
    expect((await remote().list()).map(({ name }) => name)).toEqual(["kubeconfig", "talos-secrets"]);
  });

  it("serves cached secrets during an outage, but only on the machine that read them", async () => {
    await remote().put({ "talos-secrets": new Secret("bundle") });
    await run().get("talos-secrets");
    await server.close();
    expect((await run("here", true).get("talos-secrets"))?.reveal()).toBe("bundle");
    await expect(run("elsewhere", true).get("talos-secrets")).rejects.toMatchObject({
      code: "secrets/unreachable",
    });
    expect(await run("elsewhere").get("talos-secrets")).toBeUndefined();
    await expect(run().sync()).rejects.toMatchObject({ code: "secrets/unreachable" });
  });

  it("reports a conflict between two clusters that got the same name during an outage", async () => {
    await server.close();
    await run("one").put({ "talos-secrets": new Secret("of one"), kubeconfig: new Secret("to one") });
    await restoreServer(port());
    await run("two").put({ "talos-secrets": new Secret("of two") });
    const conflict = { code: "secrets/conflict" };
    await expect(run("one").sync()).rejects.toMatchObject(conflict);
    await expect(run("one").get("kubeconfig")).rejects.toMatchObject(conflict);
    const again = run("one").put({ kubeconfig: new Secret("again") });
    await expect(again).rejects.toMatchObject(conflict);
    expect((await remote().list()).map(({ name }) => name)).toEqual(["talos-secrets"]);
    expect((await remote().get("talos-secrets"))?.reveal()).toBe("of two");
  });

  it("fails instead of queuing a write if the server rejects the login", async () => {
    const { clientSecret } = server;
    server = { ...server, clientSecret: "wrong" };
    await expect(run().put({ kubeconfig: new Secret("x") })).rejects.toMatchObject({
      code: "secrets/refused",
    });
    expect(warnings).toEqual([]);
    server = { ...server, clientSecret };
  });

  /** As if the castle's folder were deleted in Infisical. */
  const loseAll = async () => {
    const at = port();
    await server.close();
    await rm(join(folder, "server", "vault.json"));
    await restoreServer(at);
  };

  it("reports secrets that the server has lost, and writes them back on request", async () => {
    await run().put({ "talos-secrets": new Secret("bundle"), kubeconfig: new Secret("config") });
    await loseAll();
    await expect(run().get("talos-secrets")).rejects.toMatchObject({
      code: "secrets/missing",
      message: expect.stringContaining("kubeconfig, talos-secrets"),
      hint: expect.stringContaining("castle secrets sync"),
    });
    // Commands that only read, or take the castle down, go on with the local copy.
    expect((await run("here", true).get("kubeconfig"))?.reveal()).toBe("config");
    expect((await run().get("kubeconfig"))?.reveal()).toBe("config");
    expect((await run("here", true).list()).map(({ name, pending }) => [name, pending])).toEqual([
      ["kubeconfig", true],
      ["talos-secrets", true],
    ]);
    expect(await remote().list()).toEqual([]);
    expect(await run("here", true).sync()).toEqual(["kubeconfig", "talos-secrets"]);
    expect((await run().get("talos-secrets"))?.reveal()).toBe("bundle");
    expect((await remote().get("kubeconfig"))?.reveal()).toBe("config");
  });

  it("also reports missing secrets if castle.yaml names another environment or kind of store", async () => {
    await run().put({ "talos-secrets": new Secret("bundle") });
    await expect(run("here", false, "dev").get("talos-secrets")).rejects.toMatchObject({
      code: "secrets/missing",
      hint: expect.stringContaining("castle.yaml"),
    });
    expect((await run().get("talos-secrets"))?.reveal()).toBe("bundle");
    await openFile("there", "earlier").put({ "talos-secrets": new Secret("of the file") });
    await expect(run("there", false, "dev").get("talos-secrets")).rejects.toMatchObject({
      code: "secrets/missing",
    });
    expect(await run("there", true, "dev").sync()).toEqual(["talos-secrets"]);
    expect((await remote("dev").get("talos-secrets"))?.reveal()).toBe("of the file");
  });

  it("does not queue its outdated copy if the wrong environment rejects it", async () => {
    await run().put({ "talos-secrets": new Secret("bundle"), "value-A": new Secret("old") });
    await remote().put({ "value-A": new Secret("new") });
    await writeInfisicalSettings(server, { writes: "approval" });
    await expect(run("here", true, "dev").sync()).rejects.toMatchObject({ code: "secrets/refused" });
    await writeInfisicalSettings(server, {});
    expect((await run().get("value-A"))?.reveal()).toBe("new");
  });

  it("keeps the keys if a move from the file was killed after the Talos secrets", async () => {
    const bundle = { "talos-secrets": new Secret("bundle") };
    const [key, value] = [new Secret("key"), new Secret("old")];
    await openFile("here", "earlier").put({ ...bundle, "value-A": value, "volumes-key": key });
    await remote().put({ ...bundle, "value-A": new Secret("new") });
    expect((await run().get("volumes-key"))?.reveal()).toBe("key");
    expect((await remote().get("value-A"))?.reveal()).toBe("new");
  });

  it("takes nothing from the file of another cluster, or from one that it cannot decrypt", async () => {
    await remote().put({ "talos-secrets": new Secret("bundle") });
    for (const machine of ["other", "locked"]) {
      const values = { "talos-secrets": new Secret("another"), "disk-key": new Secret("key") };
      await openFile(machine, "earlier").put(values);
      if (machine === "locked") await rm(join(folder, machine, "identity"));
      expect(await run(machine).get("disk-key")).toBeUndefined();
    }
  });

  it("requests one approval in a run, and does not advise discarding the value", async () => {
    await run().put({ "talos-secrets": new Secret("bundle") });
    await writeInfisicalSettings(server, { writes: "approval" });
    const calls = vi.spyOn(globalThis, "fetch");
    onTestFinished(() => calls.mockRestore());
    const store = run();
    for (const name of ["A", "B", "C"]) await store.put({ [`value-${name}`]: new Secret(name) });
    expect(calls.mock.calls.filter(([, request]) => request?.method === "POST")).toHaveLength(1);
    expect(warnings).toMatchObject([{ hint: expect.not.stringContaining("--drop") }]);
    await writeInfisicalSettings(server, {});
    expect(await run().sync()).toEqual(["value-A", "value-B", "value-C"]);
  });

  it("serves a known cluster if a read-only database fails the login, but refuses a new one", async () => {
    await run().put({ "talos-secrets": new Secret("bundle") });
    await server.close();
    await restoreServer();
    await writeInfisicalSettings(server, { writes: "read-only" });
    expect((await run().get("talos-secrets"))?.reveal()).toBe("bundle");
    const creation = run("elsewhere").put({ "talos-secrets": new Secret("new") });
    await expect(creation).rejects.toMatchObject({ details: { status: 500 } });
  });

  it.each(["fail", "read-only"] as const)("lets a restore queue the Talos secrets: %s", async (writes) => {
    await writeInfisicalSettings(server, { writes });
    const [copy, waiting] = [openFile("here", "copy"), openFile("here", "waiting")];
    const store = offlineStore({ remote: remote(), copy, waiting, isRestore: true });
    await store.put({ "talos-secrets": new Secret("bundle") });
    await writeInfisicalSettings(server, {});
    expect(await run().sync()).toEqual(["talos-secrets"]);
  });

  it("restores a lost disk key automatically, and accepts a new cluster identity", async () => {
    await run().put({ "talos-secrets": new Secret("old"), "disk-key": new Secret("key") });
    await loseAll();
    const old = new Secret("old");
    await remote().put({ "talos-secrets": old });
    expect((await run().get("disk-key"))?.reveal()).toBe("key");
    expect((await remote().get("disk-key"))?.reveal()).toBe("key");
    await remote().put({ [formerName(old)]: old, "talos-secrets": new Secret("new") });
    expect((await run().get("talos-secrets"))?.reveal()).toBe("new");
  });

  it("still reads without write permission, and reports the queued writes", async () => {
    await run().put({ "talos-secrets": new Secret("bundle"), kubeconfig: new Secret("old") });
    await writeInfisicalSettings(server, {
      permissions: [{ subject: "secrets", action: ["describeSecret", "readValue"], secretPath: "/**" }],
    });
    const reading = run();
    await reading.put({ kubeconfig: new Secret("new") });
    expect((await reading.get("kubeconfig"))?.reveal()).toBe("new");
    expect(warnings).toMatchObject([{ message: expect.stringContaining("write to /castle/fortress") }]);
    expect((await run("here", true).get("kubeconfig"))?.reveal()).toBe("new");
    await expect(run("here", true).sync()).rejects.toMatchObject({
      code: "secrets/refused",
      message: expect.stringMatching(/Not written yet.*waiting: kubeconfig/),
      hint: expect.stringContaining("Modify on Secrets"),
    });
    await writeInfisicalSettings(server, {});
    expect(await run("here", true).sync()).toEqual(["kubeconfig"]);
  });

  it.each([
    { writes: "approval", isStrict: false, hasQueue: false },
    { writes: "fail", isStrict: false, hasQueue: false },
    { writes: "fail", isStrict: true, hasQueue: false },
    { writes: "fail", isStrict: false, hasQueue: true },
  ] as const)(
    "does not create a cluster whose secrets cannot be stored: %j",
    async ({ writes, isStrict, hasQueue }) => {
      await writeInfisicalSettings(server, { writes });
      if (hasQueue) await run().put({ "value-A": new Secret("a") });
      await expect(
        run("here", isStrict).put({ "talos-secrets": new Secret("bundle") }),
      ).rejects.toMatchObject({
        code: writes === "fail" ? "secrets/unreachable" : "secrets/refused",
      });
      await writeInfisicalSettings(server, {});
      expect(await run().get("talos-secrets")).toBeUndefined();
    },
  );

  it("writes later secrets at once while an entry is always rejected", async () => {
    await run().put({ "talos-secrets": new Secret("bundle") });
    await run().put({ "value-A": new Secret("x".repeat(2 ** 20)) });
    await run().put({ "volumes-key": new Secret("key") });
    expect((await remote().get("volumes-key"))?.reveal()).toBe("key");
    expect((await run().list()).filter(({ pending }) => pending)).toMatchObject([{ name: "value-A" }]);
    await expect(run().sync()).rejects.toMatchObject({
      hint: expect.stringContaining("castle secrets sync --drop A"),
      details: { waiting: ["value-A"] },
    });
    const store = run();
    await store.put({ "value-A": new Secret("small") });
    expect(await store.sync()).toEqual(["value-A"]);
    expect(await readdir(join(folder, "here"))).not.toContain("waiting");
  });

  it("serves a known cluster while the identity is locked, but refuses a new one", async () => {
    await run().put({ "talos-secrets": new Secret("bundle") });
    // At another address, this process has no token yet.
    await server.close();
    await restoreServer();
    const { clientSecret } = server;
    for (const wrong of ["one", "two", "three"]) {
      server = { ...server, clientSecret: wrong };
      await expect(remote().list()).rejects.toThrow("Invalid credentials");
    }
    server = { ...server, clientSecret };
    expect((await run().get("talos-secrets"))?.reveal()).toBe("bundle");
    expect(warnings).toMatchObject([{ message: expect.stringContaining("locked") }]);
    await expect(run("elsewhere").get("talos-secrets")).rejects.toMatchObject({ code: "secrets/refused" });
  });
});
