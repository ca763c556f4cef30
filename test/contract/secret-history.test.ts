import { cp, readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { fetchSecrets } from "../../src/cluster/secrets/current-secrets.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { replaceRecipients } from "../../src/cluster/backup/take/protection.ts";
import { assertDurable } from "../../src/cluster/secrets/durable-store.ts";
import { deriveRecipient, generateKey } from "../../src/clients/secrets/age.ts";
import { readVersions } from "../../src/clients/secrets/encrypted-file.ts";
import { formerName } from "../../src/formats/secrets/names.ts";
import { Secret } from "../../src/support/secret.ts";
import { releases } from "../fixtures/released-castle.ts";
import { KEY, S3Server } from "./backup/s3-server.ts";
import { sealBackup } from "../../src/cluster/backup/files/archive.ts";
import { openRestore } from "../../src/features/restore/open-backup.ts";
import {
  createCheckouts,
  createComputer,
  createRoot,
  FILE,
  FIRST,
  key,
  locate,
  NAS,
  now,
  ROTATED,
  toSecrets,
} from "../fixtures/checkouts.ts";

beforeEach(createRoot);

describe("the history on this computer", () => {
  it.each(["restore .", "stash", "commit -am rotate,revert --no-edit HEAD", `rm -f ${FILE}`])(
    "survives git %s",
    async (lines) => {
      const [one, two] = await createCheckouts();
      await one.put(ROTATED);
      for (const line of [...lines.split(","), "clean -fdx"]) await one.git(line);
      const entries = expect.arrayContaining(["talos-secrets"]);
      expect(await one.run("recover --dry-run")).toMatchObject({ entries });
      expect(await one.run("recover")).toMatchObject({ entries });
      expect(await one.run("recover")).toMatchObject({ entries: [] });
      await cp(one.file, two.file);
      expect(await two.read()).toEqual({ ...FIRST, ...ROTATED });
    },
  );

  it("is replaced by Git's last version on a computer that has none", async () => {
    const [, two] = await createCheckouts();
    for (const line of [`rm ${FILE}`, "commit -m remove"]) await two.git(line);
    await two.run("recover");
    expect(await two.read()).toEqual(FIRST);
  });

  it("is encrypted and private, and lists no value", async () => {
    const [one] = await createCheckouts();
    const history = await one.run("history");
    expect(history.versions).toMatchObject([{ state: "current", changed: ["talos-secrets", "value-A"] }]);
    const folder = join(one.home, ".local/state/castle/secrets/fort");
    const path = join(folder, ...(await readdir(folder)));
    expect((await stat(path)).mode & 0o777).toBe(0o600);
    expect(JSON.stringify(history) + (await readFile(path, "utf8"))).not.toContain("old CA");
  });

  it("reaches neither another cluster with the name, nor a copy on another hypervisor", async () => {
    const [one] = await createCheckouts();
    const [other, copy] = [
      await createComputer("other", "", one.env),
      await createComputer("copy", "", one.env),
    ];
    await other.put({ "talos-secrets": "other CA" });
    await writeFile(join(copy.cwd, "castle.yaml"), "castle: fort\nhypervisor: { lab: { name: copy } }\n");
    await cp(one.file, copy.file);
    await copy.put(ROTATED);
    await one.put({ "value-A": "b" });
    expect(await other.read()).toEqual({ "talos-secrets": "other CA" });
    expect(await one.read()).toEqual({ ...FIRST, "value-A": "b" });
  });

  it("follows a file from before the cluster was created, but not one of a second adoption", async () => {
    const one = await createComputer("one");
    await one.put({ "value-A": "a" });
    const early = await readFile(one.file);
    await one.put({ ...FIRST, "handed-over": "true" });
    await writeFile(one.file, early);
    expect(await one.read()).toMatchObject(FIRST);
    const adopted = await createComputer("adopted", "", one.env);
    await adopted.put(FIRST);
    await one.put({ "value-A": "b" });
    expect(await adopted.read()).toEqual(FIRST);
  });

  it("is not merged with the file of another cluster", async () => {
    const [[one], other] = [await createCheckouts(), await createComputer("other")];
    await other.put({ "talos-secrets": "other CA", "disk-key": "other" });
    expect(await one.run(`recover ${other.file} --keep talos-secrets=1`)).toMatchObject({
      code: "secrets/conflict",
    });
  });

  it("goes back only on request", async () => {
    const [one] = await createCheckouts();
    const [{ id }] = (await one.run("history")).versions;
    await one.put({ ...ROTATED, "value-A": "b" });
    expect(await one.run(`rollback ${id}`)).toMatchObject({ code: "lifecycle/needs-yes" });
    expect(await one.run("rollback 123 --yes")).toMatchObject({ code: "secrets/no-version" });
    await one.run(`rollback ${id} A --yes`);
    expect(await one.read()).toEqual({ ...FIRST, ...ROTATED });
    await one.run(`rollback ${id} --yes`);
    expect(await one.read()).toMatchObject({ ...FIRST, [formerName(new Secret("new CA"))]: "new CA" });
  });

  it("replaces a damaged file after the hint is followed", async () => {
    const [one] = await createCheckouts();
    await writeFile(one.file, (await readFile(one.file, "utf8")).slice(0, 300));
    expect(await one.run("recover")).toMatchObject({ hint: expect.stringContaining("rename the file") });
    await rename(one.file, `${one.file}.damaged`);
    await one.run("recover");
    expect(await one.read()).toEqual(FIRST);
  });
});

describe.each(["merge", "diff3"])("Git's conflict markers in the style %s", (style) => {
  async function createConflict(ours: Record<string, string>, theirs: Record<string, string>) {
    const [one, two] = await createCheckouts();
    await one.put(theirs);
    await two.put(ours);
    for (const computer of [one, two]) await computer.git("commit -am change");
    expect((await two.git(`-c merge.conflictStyle=${style} pull --no-rebase`)).stdout).toContain("CONFLICT");
    await rm(two.home, { recursive: true });
    return [one, two] as const;
  }

  it("are merged by entry", async () => {
    const [, two] = await createConflict({ "value-A": "b" }, ROTATED);
    expect(await two.read()).toEqual({ ...ROTATED, "value-A": "b" });
    await two.run("recover");
    expect(await readFile(two.file, "utf8")).not.toContain("<<<");
    expect(await two.read()).toEqual({ ...ROTATED, "value-A": "b" });
  });

  it("stay until the user has chosen a value, and the other is kept", async () => {
    const [one, two] = await createConflict({ "value-A": "ours" }, { "value-A": "theirs" });
    const before = await readFile(two.file, "utf8");
    for (const line of ["recover", "sync", "recover --keep A=3"])
      expect(await two.run(line)).toMatchObject({
        code: "secrets/conflict",
        details: { conflicts: ["value-A"] },
      });
    await expect(two.put({ "value-B": "b" })).rejects.toMatchObject({ code: "secrets/conflict" });
    expect(await readFile(two.file, "utf8")).toBe(before);
    const { copies } = await two.run("recover --keep A=2");
    await cp(two.file, one.file);
    await one.run(`get ${copies[0]} copy.txt`);
    expect([(await one.read())["value-A"], await readFile(join(one.cwd, "copy.txt"), "utf8")]).toEqual([
      "ours",
      "theirs",
    ]);
  });
});

describe("the history in the backup location", () => {
  it("gives another computer what a CI job has not pushed, and makes a rotation there safe", async () => {
    const s3 = await S3Server.start();
    const access = {
      AWS_ENDPOINT_URL_S3: s3.endpoint,
      AWS_REGION: KEY.region,
      AWS_ACCESS_KEY_ID: KEY.access,
      AWS_SECRET_ACCESS_KEY: KEY.secret,
    };
    const [one, job] = await createCheckouts("backup: { to: s3://backups/fort }", { ...access, CI: "true" });
    const check = async (credential: string, acceptKeyLoss = false) =>
      assertDurable(await job.load(), { acceptKeyLoss }, credential);
    await check("talos-ca");
    await expect(check("age-identity")).rejects.toMatchObject({ code: "secrets/not-durable" });
    await job.put(ROTATED);
    await fetchSecrets(await one.load());
    await s3.stop();
    expect(await one.read()).toMatchObject(ROTATED);
    await expect(check("talos-ca")).rejects.toMatchObject({ code: "secrets/not-durable" });
    await check("talos-ca", true);
  });

  it("does not count as durable if the job itself may have created the folder", async () => {
    const [job] = await createCheckouts(NAS, { CI: "1" });
    await expect(assertDurable(await job.load(), { acceptKeyLoss: false })).rejects.toThrow("../nas is not");
  });

  it("does not stop a command with a damaged file", async () => {
    const [one, two] = await createCheckouts(NAS);
    const folder = locate("nas/fort.keys/secrets");
    await one.put({ "value-B": "b" });
    for (const name of await readdir(folder)) await writeFile(join(folder, name), "");
    expect(await two.run("sync")).toMatchObject({ written: [] });
  });

  it.each([true, false])(
    "gives a restore on other hosts the current secrets and values (old file: %s)",
    async (hasFile) => {
      const [one, two] = [await createComputer("one"), await createComputer("two")];
      const patch = `talos: { patches: [{ machine: { env: { A: "\${secret:A}" } } }] }`;
      const formatSpec = (host: string) => `castle: fort
hypervisor: { proxmox: { endpoint: "https://${host}.invalid:8006", nodes: [pve1], datastore: local-lvm, imageDatastore: local, bridge: vmbr0 } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1, vip: 192.0.2.10 }
nodes: { controlPlanes: { count: 1, from: 192.0.2.11 }, workers: { count: 0, from: 192.0.2.21 } }
${NAS}\n${patch}\n`;
      await writeFile(join(one.cwd, "castle.yaml"), formatSpec("old"));
      await writeFile(join(two.cwd, "castle.yaml"), formatSpec("new"));
      await one.put(FIRST);
      if (hasFile) await cp(one.file, two.file);
      await one.put({ ...ROTATED, "value-A": "b" });
      const about = {
        castle: "fort",
        cluster: "id",
        authority: "",
        taken: now().toISOString(),
        ...releases.de5d05f8,
      };
      const configuration = {
        spec: formatSpec("old"),
        files: new Map(),
        secrets: new Map(Object.entries(toSecrets(FIRST))),
      };
      const manifest = { format: 1, ...about, etcd: { revision: "1", objects: 0 } } as const;
      const backup = locate("nas/backup.age");
      await writeFile(
        backup,
        await sealBackup({ manifest, configuration, snapshot: Buffer.of() }, await deriveRecipient(key)),
      );
      const host = await two.load();
      const { spec, restored } = await openRestore(host, backup, { file: "castle.yaml" });
      expect([...(spec.castle.files?.values() ?? [])].map(({ text }) => text.reveal())).toEqual(["b"]);
      expect((await openSecretStore({ ...host, ...spec, restored }).get("talos-secrets"))?.reveal()).toBe(
        "new CA",
      );
    },
  );

  it("is not trusted with a version from someone who has only replaced secrets", async () => {
    const [one, two] = await createCheckouts(NAS);
    await one.put(ROTATED);
    await two.put({ "value-A": "b" });
    await one.run("sync");
    expect(await one.read()).toEqual({ ...FIRST, ...ROTATED });
  });

  it("stops a command that has already read a replaced value", async () => {
    const [one, two] = await createCheckouts(
      `${NAS}\ntalos: { patches: [{ machine: { env: { A: "\${secret:A}" } } }] }`,
    );
    await one.put({ "value-A": "b" });
    await expect(fetchSecrets(await two.load())).rejects.toMatchObject({ code: "secrets/outdated" });
    await fetchSecrets(await two.load());
  });

  it("shows a missed rotation of the identity, after which a reverted file is encrypted for the new key", async () => {
    const [[one, two], next] = [await createCheckouts(NAS), await generateKey()];
    one.env.CASTLE_AGE_IDENTITY = `${next.reveal()}\n${key.reveal()}`;
    await replaceRecipients(openSecretStore(await one.load()), [key], [await deriveRecipient(next)]);
    expect(await two.run("sync")).toMatchObject({ code: "secrets/identity" });
    await one.git("restore .");
    const stale = await createComputer("two", "", { HOME: one.home });
    expect(await stale.run("sync")).toMatchObject({ code: "secrets/identity" });
    await one.put(ROTATED);
    expect(await readVersions(one.file, next)).toHaveLength(1);
    await expect(readVersions(one.file, key)).rejects.toMatchObject({ code: "secrets/unreadable" });
  });
});
