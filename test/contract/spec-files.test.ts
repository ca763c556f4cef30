import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { sealBackup } from "../../src/cluster/backup/files/archive.ts";
import { backupFileName } from "../../src/formats/backup/file-name.ts";
import { openRestore, writeMissingFiles } from "../../src/features/restore/open-backup.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { assertConfigsValid, validateConfigsIfPossible } from "../../src/cluster/config/validate-configs.ts";
import { deriveRecipient } from "../../src/clients/secrets/age.ts";
import { SOPS_KEY } from "../../src/clients/secrets/sops.ts";
import { run } from "../../src/support/run.ts";
import { Secret } from "../../src/support/secret.ts";
import { writeFileAtomic } from "../../src/support/write-file.ts";
import { labEnvironment } from "../../src/clients/talos/node-environment.ts";
import { findConfigProblems } from "../../src/clients/talos/validate.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";
import { installCondaPackage } from "../fixtures/conda.ts";
import { part } from "../fixtures/parts.ts";
import { PROXMOX_SPEC } from "../fixtures/proxmox-spec.ts";
import { createThrowawaySpec } from "../../src/features/backup/verify/throwaway-castle.ts";

const PATH = await installCondaPackage("go-sops");
const [key, identity] = [await generateIdentity(), await generateIdentity()];
const SPEC = `${PROXMOX_SPEC}talos: { patches: ["@../p.yaml"] }\n`;
const FILE = "site/castle.yaml";
const STATE = "site/.castle/home/terraform/terraform.tfstate";
const CONFIG = "site/.castle/home/talos/home-cp-1.yaml";
const PATCH = "machine:\n  env:\n    TOKEN: hunter2\n";
const content = { machine: { env: { TOKEN: "hunter2" } } };

let cwd: string;
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-spec-files-"));
});
afterEach(() => rm(cwd, { recursive: true }));

const write = (name: string, text: string | Buffer) => writeFileAtomic(join(cwd, name), text);
const createContext = (env = {}) => ({
  ...fakeTerminal({ cwd }).context,
  env: { PATH, HOME: cwd, XDG_CONFIG_HOME: cwd, CASTLE_AGE_IDENTITY: identity, ...env },
});

async function load(patch: string | Buffer, env = {}) {
  await Promise.all([write(FILE, SPEC), write("p.yaml", patch)]);
  return loadCastle(createContext(env), FILE);
}

async function encrypt(input: string, name = "p.yaml", ...options: string[]): Promise<string> {
  const args = ["encrypt", "--age", await identityToRecipient(key), "--filename-override", name, ...options];
  return (await run(join(PATH, "sops"), args, { input, cwd })).stdout;
}

const saveOnWindows = (text: string) => Buffer.from(`\uFEFF${text.replaceAll("\n", "\r\n")}`, "utf16le");

test("a patch includes a large manifest, up to the limit", async () => {
  const patch = 'cluster: { inlineManifests: [{ name: cni, contents: "@cni.yaml" }] }';
  await expect(load(patch)).rejects.toThrow("cni.yaml, which does not exist");
  const contents = "kind: ConfigMap\n---\n".repeat(100_000);
  await write("site/cni.yaml", saveOnWindows(contents));
  expect((await load(patch)).castle.talos.patches).toMatchObject([
    { content: { cluster: { inlineManifests: [{ contents }] } } },
  ]);
  await write("site/cni.yaml", contents.repeat(5));
  await expect(load(patch)).rejects.toThrow("is too large");
});

describe("a file that sops encrypted", () => {
  test.each([
    ["several documents", 2, () => encrypt(`${PATCH}---\n${PATCH}`)],
    ["some values", 1, () => encrypt(PATCH, "p.yaml", "--encrypted-regex", "TOKEN")],
    ["JSON", 1, () => encrypt(JSON.stringify(content), "p.json")],
    ["binary", 1, () => encrypt(PATCH, "p.enc")],
    ["UTF-16 and CRLF", 1, async () => saveOnWindows(await encrypt(PATCH))],
  ])("opens with the usual key file: %s", async (_, length, create) => {
    await write("sops/age/keys.txt", key);
    const { castle } = await load(await create());
    expect(castle.talos.patches).toMatchObject(Array.from({ length }, () => ({ content, encrypted: true })));
  });

  test.each(["SOPS_AGE_KEY", "CASTLE_SOPS_AGE_KEY", "CASTLE_AGE_IDENTITY"])("opens with %s", async (name) => {
    expect((await load(await encrypt(PATCH), { [name]: key })).castle.talos.patches).toMatchObject([
      { content },
    ]);
  });

  test("opens with the key in the secret store", async () => {
    await openSecretStore(await load("")).put({ [SOPS_KEY]: new Secret(key) });
    expect((await load(await encrypt(PATCH))).castle.talos.patches).toMatchObject([{ content }]);
  });

  test.each([
    ["no available key decrypts it", {}],
    ["sops is not on PATH", { PATH: "/nowhere" }],
    ["was changed after", { SOPS_AGE_KEY: key }],
  ])("stops only what configures nodes: %s", async (message, env) => {
    const context = await load(
      `debug: true\n${await encrypt(PATCH, "p.yaml", "--encrypted-regex", "TOKEN")}`,
      env,
    );
    await expect(assertConfigsValid(context)).rejects.toThrow(message);
    expect((await validateConfigsIfPossible(context))[0]?.message).toContain(message);
  });
});

test("the verification of a backup needs neither the files nor Cilium", async () => {
  await write("p.yaml", await encrypt(PATCH));
  await write(
    "castle.yaml",
    `castle: home
hypervisor: lab
network: { vip: off, cni: cilium, cilium: { values: "@p.yaml" } }
nodes:
  controlPlanes: { count: 1, names: [solo], patches: ["@p.yaml"] }
  pools: { db: { count: 1, from: 192.168.1.50, patches: ["@p.yaml"] } }
`,
  );
  const context = await loadCastle(fakeTerminal({ cwd }).context, "castle.yaml");
  const castle = createThrowawaySpec(context.castle);
  expect(castle).toMatchObject({
    network: { cni: "none" },
    nodes: [{ address: context.castle.nodes[0]?.address }],
  });
  const tool = { path: await part("talosctl"), folder: cwd, signal: context.signal };
  const environment = labEnvironment({ registry: "http://127.0.0.1", discovery: "http://127.0.0.1" });
  expect(await findConfigProblems(tool, castle, environment)).toEqual([]);
});

describe("a restore", () => {
  const taken = new Date();
  const backup = `backups/${backupFileName({ castle: "home", taken })}`;
  let saved: Buffer;

  beforeEach(async () => {
    saved = saveOnWindows(await encrypt(PATCH));
    const contents = {
      manifest: {
        format: 1,
        castle: "home",
        taken: taken.toISOString(),
        cluster: "id",
        authority: "ab12",
        talos: "v1.11.5",
        kubernetes: "v1.34.4",
        etcd: { revision: "1", objects: 0 },
      },
      spec: SPEC,
      files: new Map([
        ["../p.yaml", saved],
        ["unnamed.yaml", saved],
      ]),
      secrets: new Map([[SOPS_KEY, new Secret(key)]]),
      snapshot: Buffer.from("etcd"),
    } as const;
    const recipient = await deriveRecipient(new Secret(identity));
    await write(backup, Buffer.from(await sealBackup({ ...contents, configuration: contents }, recipient)));
  });

  test("in an empty folder takes the spec, its files and their key from the backup", async () => {
    const { spec, missing } = await openRestore(createContext(), backup, { file: FILE });
    expect(spec.castle.talos).toMatchObject({ version: "v1.11.5", patches: [{ content }] });
    expect(await readdir(cwd)).toEqual(["backups"]);
    await writeMissingFiles(missing);
    expect(await readFile(join(cwd, "p.yaml"))).toEqual(saved);
    expect(await readdir(join(cwd, "site"))).toEqual(["castle.yaml"]);
  });

  test.each([
    ["a new checkout", {}, "v1.11.5 v1.34.4"],
    ["a cluster that is down", { [STATE]: "{}", [CONFIG]: "/kubelet:v1.37.3" }, "v1.11.5 v1.34.4"],
    ["existing machines", { [STATE]: "talos-v1.13.9-0123456789ab-home" }, "v1.13.9 v1.34.4"],
    ["a pinned version", { [FILE]: `${PROXMOX_SPEC}talos: { version: v1.13.9 }\n` }, "v1.13.9 v1.34.4"],
  ])("takes the versions that are not fixed from the backup: %s", async (_, files, expected) => {
    for (const [name, text] of Object.entries({ [FILE]: PROXMOX_SPEC, ...files })) await write(name, text);
    const { spec, missing } = await openRestore(createContext(), backup, { file: FILE });
    expect(`${spec.castle.talos.version} ${spec.castle.kubernetes.version}`).toBe(expected);
    expect(missing.size).toBe(0);
  });

  test("leaves its folder only for the user's own spec", async () => {
    await write("site/README", "");
    const context = { ...createContext(), cwd: join(cwd, "site") };
    const flags = { file: "castle.yaml", from: "../backups" };
    await expect(openRestore(context, `../${backup}`, flags)).rejects.toThrow("outside this folder");
    await write(FILE, SPEC);
    expect([...(await openRestore(context, "newest", flags)).missing.keys()]).toEqual([join(cwd, "p.yaml")]);
  });

  test("keeps and uses a file that has changed", async () => {
    await load("debug: true");
    const events: unknown[] = [];
    const context = { ...createContext(), report: (event: unknown) => void events.push(event) };
    const { spec, missing } = await openRestore(context, backup, { file: FILE });
    expect(missing.size).toBe(0);
    expect(spec.castle.talos.patches).toMatchObject([{ content: { debug: true } }]);
    expect(events).toMatchObject([{ message: expect.stringContaining("../p.yaml has changed") }]);
  });
});
