import { readFile, readdir, rm, stat } from "node:fs/promises";
import { createInterface } from "node:readline";
import { join } from "node:path";
import { z } from "zod";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { findLabLeftovers } from "../../src/lab/machine/lab-leftovers.ts";
import { exists } from "../../src/support/exists.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, createdShape } from "../e2e/castle-command.ts";
import { findExposedFiles, containsSecret, secretsOf } from "../e2e/secrets.ts";
import { HostMonitor } from "../e2e/witness.ts";
import { openBackup } from "../../src/cluster/backup/files/archive.ts";
import { ageIdentity } from "../../src/clients/secrets/identity.ts";

const listShape = z.object({
  secrets: z.array(z.object({ name: z.string(), pending: z.boolean() })),
  cluster: z.array(z.object({ name: z.string() })),
});
const errorShape = z.object({ code: z.string(), message: z.string(), hint: z.string() });
const loginShape = z.object({ kubeconfig: z.string(), talosconfig: z.string(), answers: z.literal(true) });
const syncedShape = z.object({ written: z.array(z.string()) });

const KEPT = ["kubeconfig", "talos-secrets", "talosconfig"];

/** A castle of one node whose secrets are in Infisical: its SDK is the real one, its server the lab's stand-in. */
describe.skipIf(!canRunLab)("a cluster with its secrets in Infisical", () => {
  let castle: CastleCommand;
  let monitor: HostMonitor;
  let infisical: Awaited<ReturnType<typeof serve>>;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-vault");
    infisical = await serve(castle, 0);
    await castle.spec(
      `nodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }\nsecrets: { infisical: { project: ${infisical.project}, environment: prod, url: "${infisical.url}" } }\n`,
    );
    monitor = new HostMonitor();
  });

  afterAll(async () => {
    await monitor?.stop();
    await infisical?.stop();
    await castle.remove();
  });

  it("reports missing or rejected store credentials before anything is created", async () => {
    const missing = await castle.try("up", "-o", "json");
    expect(missing.exitCode).toBe(1);
    expect(errorShape.parse(JSON.parse(missing.stdout))).toMatchObject({
      code: "secrets/credentials",
      hint: expect.stringContaining("export INFISICAL_UNIVERSAL_AUTH_CLIENT_ID"),
    });
    Object.assign(castle.env, infisical.credentials, { INFISICAL_UNIVERSAL_AUTH_CLIENT_SECRET: "wrong" });
    const refused = errorShape.parse(JSON.parse((await castle.try("up", "-o", "json")).stdout));
    expect(refused).toMatchObject({
      code: "secrets/refused",
      message: expect.stringContaining("Invalid credentials"),
      hint: expect.stringContaining("INFISICAL_UNIVERSAL_AUTH_CLIENT_SECRET"),
    });
    // Not even its lab was started.
    expect(await findLabLeftovers({ lab: castle.name, states: castle.labs.states })).toEqual([]);
  });

  it("is created while the store is unreachable, with a warning, and keeps the secrets locally", async () => {
    Object.assign(castle.env, infisical.credentials);
    await infisical.stop();
    const created = await castle.ask(
      createdShape.extend({
        warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
      }),
      "up",
      "--install-tools",
    );
    const away = created.warnings.filter(({ message }) => message.includes("does not respond"));
    expect(away).toEqual([
      {
        message: expect.stringContaining(`Infisical at ${infisical.url}`),
        hint: expect.stringContaining("castle secrets sync"),
      },
    ]);
    const { exitCode, stdout } = await castle.try("secrets", "-o", "json");
    expect(exitCode).toBe(3);
    expect(listShape.parse(JSON.parse(stdout)).secrets).toEqual(
      KEPT.map((name) => expect.objectContaining({ name, pending: true })),
    );
    expect((await stat(join(castle.home, "secrets-waiting.age"))).mode & 0o777).toBe(0o600);
    expect((await castle.try("secrets", "sync")).exitCode).toBe(4);
    expect(await castle.kubectl("get", "nodes", "-o", "name")).toBe(`node/${castle.name}-cp-1`);
  });

  it("syncs its secrets once the store is reachable again", async () => {
    infisical = await serve(castle, Number(new URL(infisical.url).port));
    expect((await castle.ask(syncedShape, "secrets", "sync")).written.toSorted()).toEqual(KEPT);
    expect((await castle.ask(listShape, "secrets")).secrets).toEqual(
      KEPT.map((name) => expect.objectContaining({ name, pending: false })),
    );
    expect(await exists(join(castle.home, "secrets-waiting.age"))).toBe(false);
    expect(await castle.ask(syncedShape, "secrets", "sync")).toEqual({ written: [] });
  });

  it("accepts a login from another machine that has only the spec and the store's credentials", async () => {
    const elsewhere = await castle.elsewhere();
    try {
      expect((await elsewhere.try("login")).stderr).toContain("secrets/credentials");
      Object.assign(elsewhere.env, infisical.credentials);
      const { kubeconfig, talosconfig } = await elsewhere.ask(loginShape, "login");
      for (const file of [kubeconfig, talosconfig]) expect((await stat(file)).mode & 0o777).toBe(0o600);
      expect(await elsewhere.kubectl("get", "nodes", "-o", "name")).toBe(`node/${castle.name}-cp-1`);
      expect(await elsewhere.talosctl("etcd", "members")).toContain(`${castle.name}-cp-1`);
      const secrets = await secretsOf(castle);
      expect(elsewhere.outputs.filter((output) => containsSecret(output, secrets))).toEqual([]);
      expect(await findExposedFiles(elsewhere.folder, secrets)).toEqual([]);
    } finally {
      await rm(elsewhere.folder, { recursive: true });
    }
  });

  it("keeps backups that its owner can open, and no others, after two runs on fresh CI machines", async () => {
    const backups = join(castle.folder, "backups");
    const flags = ["--to", backups, "--keep", "2"];
    await castle.run("backup", ...flags);
    for (const command of [["backup"], ["backup", "verify", "--new"]]) {
      const job = await castle.elsewhere();
      onTestFinished(() => rm(job.folder, { recursive: true }));
      Object.assign(job.env, infisical.credentials, { CI: "true" });
      await job.run(...command, ...flags);
    }
    const identity = await ageIdentity(join(castle.folder, "config/castle/identity"), undefined);
    const names = (await readdir(backups)).filter((name) => name.endsWith(".age"));
    expect(names).toHaveLength(2);
    for (const name of names) {
      const sealed = await readFile(join(backups, name));
      expect(sealed.toString("latin1").match(/^-> X25519 /gm)).toHaveLength(1);
      expect((await openBackup(sealed, identity, name)).manifest.castle).toBe(castle.name);
    }
  });

  it("leaks no secret into journals, output, command lines or readable files", async () => {
    const secrets = [...(await secretsOf(castle)), ...Object.values(infisical.credentials)];
    const texts = await Promise.all(
      (await readdir(join(castle.home, "journal"))).map(async (name) =>
        readFile(join(castle.home, "journal", name), "utf8"),
      ),
    );
    expect(texts.filter((text) => containsSecret(text, secrets))).toEqual([]);
    expect(castle.outputs.filter((output) => containsSecret(output, secrets))).toEqual([]);
    expect([...monitor.commandLines].filter((line) => containsSecret(line, secrets))).toEqual([]);
    for (const folder of [castle.home, join(castle.folder, "infisical")]) {
      expect(await findExposedFiles(folder, secrets)).toEqual([]);
    }
  });

  it("is recreated with the same credentials after its home and its machines are lost", async () => {
    const before = await castle.run("kubeconfig", "--lan");
    await castle.run("down", "--yes");
    await rm(join(castle.folder, ".castle"), { recursive: true });
    await castle.run("up");
    expect(await castle.run("kubeconfig", "--lan")).toBe(before);
    expect(await castle.kubectl("get", "nodes", "-o", "name")).toBe(`node/${castle.name}-cp-1`);
    await castle.run("down", "--yes");
    expect(await findLabLeftovers({ lab: castle.name, states: castle.labs.states })).toEqual([]);
  });
});

/** `castle lab infisical`, until it is stopped. */
async function serve(castle: CastleCommand, port: number) {
  const process = castle.start("lab", "infisical", "--port", String(port));
  const ended = process.then((result) => result);
  let url = "";
  let project = "";
  for await (const line of createInterface({ input: process.stdout })) {
    url = /is listening at (\S+)/.exec(line)?.[1] ?? url;
    project = /project: ([^,\s]+)/.exec(line)?.[1] ?? project;
    if (line.startsWith("credentials:")) break;
  }
  const environment = await readFile(join(castle.folder, "infisical", "environment"), "utf8");
  const credentials = Object.fromEntries(
    [...environment.matchAll(/^export (\w+)=(\S+)$/gm)].map(([, name = "", value = ""]) => [name, value]),
  );
  return {
    url,
    project,
    credentials,
    stop: async () => {
      process.kill("SIGTERM");
      await ended;
    },
  };
}
