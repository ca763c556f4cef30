import { readFile, rm, writeFile } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { openBackup } from "../../src/cluster/backup/files/archive.ts";
import { documents } from "../../src/cli/documents.ts";
import { deriveRecipient } from "../../src/clients/secrets/age.ts";
import { findKeys } from "../../src/clients/secrets/own-keys.ts";
import { run } from "../../src/support/run.ts";
import { Secret } from "../../src/support/secret.ts";
import { installCondaPackage } from "../fixtures/conda.ts";
import { killCommand } from "../fixtures/kill-command.ts";
import { startS3Server, type S3Server } from "../fixtures/s3-server.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { sopsFile } from "../fixtures/sops-file.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { ManifestsClone } from "./manifests-clone.ts";
import { containsSecret, findExposedFiles } from "./secrets.ts";
import { runOnVolume } from "./volumes/small-volume.ts";

const NAME = "t-keys";
const SECRET_FILE = `clusters/${NAME}/apps/vault/secret.yaml`;
const recipientShape = z.object({ sopsRecipient: z.string() });

describe.skipIf(!canRunLab)("castle rotate, killed once for each key", () => {
  let castle: CastleCommand;
  let s3: S3Server;
  let firstKey: Awaited<ReturnType<S3Server["addKey"]>>;
  let manifests: ManifestsClone;
  let pods: string;
  /** The backup from before all rotations, and the secrets in it. */
  let backup: string;
  let old: ReadonlyMap<string, Secret>;
  let oldIdentity: Secret;

  const readIdentity = async () =>
    findKeys(await readFile(join(castle.folder, "config/castle/identity"), "utf8"))[0] ?? new Secret("");
  const listPods = () =>
    castle.kubectl(
      "get",
      "pods",
      "-n",
      "notes",
      "-o",
      "jsonpath={range .items[*]}{.metadata.name} {.status.containerStatuses[*].state.running.startedAt}{'\\n'}{end}",
    );
  const readSopsSecret = async (from = castle) => {
    const { data } = z
      .object({ data: z.record(z.string(), z.string()) })
      .parse(JSON.parse(await from.kubectl("-n", "flux-system", "get", "secret/sops-age", "-o", "json")));
    return Object.values(data).map(atob).join("\n");
  };
  const readOld = (name: string) => old.get(name)?.reveal() ?? expect.unreachable(`the backup lacks ${name}`);

  async function pushPassword(password: string): Promise<void> {
    const { sopsRecipient } = await castle.ask(recipientShape, "secrets");
    const secret = { namespace: "default", name: "vault", stringData: { password } };
    await manifests.push(SECRET_FILE, await sopsFile(secret, sopsRecipient, new Date()));
  }

  async function expectPassword(password: string, from = castle): Promise<void> {
    const read = async () =>
      (
        await from.try(
          "kubectl",
          "--",
          "-n",
          "default",
          "get",
          "secret/vault",
          "-o",
          "jsonpath={.data.password}",
        )
      ).stdout;
    await expect.poll(read, EVENTUALLY).toBe(btoa(password));
  }

  /** Runs the schedule's Job. @returns its backup */
  async function backUp(job: string, from = castle) {
    const kubectl = (...args: string[]) => from.kubectl("-n", "castle-storage", ...args);
    await kubectl("create", "job", job, "--from=cronjob/backup");
    await kubectl("wait", `job/${job}`, "--for=jsonpath={.status.succeeded}=1", "--timeout=90s").catch(
      async (cause: unknown) => {
        throw new Error(await kubectl("logs", `job/${job}`), { cause });
      },
    );
    const name = (await from.ask(documents.CastleBackups, "backup", "list")).backups[0]?.name ?? "";
    const { bytes } = await s3.client.call("GET", `keys/${name}`);
    return { name, open: (identity: Secret) => openBackup(bytes, identity, name) };
  }

  /** @returns the notes of the run that resumed */
  async function rotate(credential: string, moment: string): Promise<string> {
    expect((await killCommand(castle, ["rotate", credential, "--yes"], moment)).at).toBe(moment);
    const result = await castle.ask(documents.CredentialRotated, "rotate", credential, "--yes");
    expect(result).toMatchObject({ done: true, resumes: true });
    expect(await listPods()).toBe(pods);
    return result.notes.join("\n");
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    s3 = await startS3Server();
    firstKey = await s3.addKey("first");
    const PATH = [await installCondaPackage("go-sops"), process.env["PATH"]].join(delimiter);
    Object.assign(castle.env, s3.environment, firstKey.login, { PATH });
    await castle.spec(`gitops: {}
storage: { size: 1GiB }
backup: { to: s3://backups/keys, schedule: "0 3 29 2 *" }
nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
`);
    await castle.run("up", "--install-tools");
    manifests = await ManifestsClone.open(castle);
    await pushPassword("first");
    await castle.run(
      "app",
      "add",
      "notes",
      "--image=castle.local/placeholder:v1",
      "--port=8080",
      "--volume=/data:1GiB",
    );
    await runOnVolume(castle, "echo before >photo");
    await castle.kubectl("-n", "default", "wait", "secret/vault", "--for=create", "--timeout=120s");
    oldIdentity = await readIdentity();
    const first = await backUp("before");
    [backup, old] = [first.name, (await first.open(oldIdentity)).secrets];
    pods = await listPods();
  });
  afterAll(() => Promise.all([castle.remove(), s3.stop()]));

  it("age-identity: the old key opens neither the secrets nor the next scheduled backup", async () => {
    await rotate("age-identity", "finished secrets");
    const next = await backUp("age-identity");
    await expect(next.open(oldIdentity)).rejects.toMatchObject({ code: "backup/key" });
    expect((await next.open(await readIdentity())).manifest.volumes?.held).toHaveLength(1);
    castle.env["CASTLE_AGE_IDENTITY"] = oldIdentity.reveal();
    const refused = await castle
      .try("secrets", "-o", "json")
      .finally(() => delete castle.env["CASTLE_AGE_IDENTITY"]);
    expect(refused.stdout).toContain("secrets/unreadable");
  });

  it("s3: scheduled backups go on after the old key is revoked", async () => {
    Object.assign(castle.env, (await s3.addKey("second")).login);
    expect(await rotate("s3", "finished new-key")).toContain("still accepts the old key");
    await firstKey.revoke();
    await expect.poll(() => castle.run("rotate", "s3"), EVENTUALLY).toContain("refuses the old key");
    await backUp("s3");
  });

  it("volume-backup-key: restic refuses the old password, and scheduled backups go on", async () => {
    await rotate("volume-backup-key", "finished new-key");
    const repository = `s3:${s3.environment.AWS_ENDPOINT_URL_S3}/backups/keys/${NAME}.volumes`;
    const env = { ...s3.environment, RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: readOld("volumes-key") };
    const refused = await run(await part("restic"), ["snapshots", "--no-cache"], { env, accept: [12] });
    expect(refused.stderr).toContain("wrong password");
    const next = await (await backUp("volume-backup-key")).open(await readIdentity());
    expect(next.manifest.volumes).toMatchObject({ held: [{ claim: "notes/data" }], missing: [] });
  });

  it("sops-key: Flux loses the old key, also for an outdated checkout, and decrypts the re-encrypted file", async () => {
    const store = join(castle.folder, `${NAME}.secrets.age`);
    const outdated = await readFile(store);
    await rotate("sops-key", "finished files");
    await writeFile(store, outdated);
    expect(await castle.run("up")).toMatch(/was outdated.*sops-age-key/);
    expect(await readSopsSecret()).not.toContain(readOld("sops-age-key"));
    expect(await manifests.read(SECRET_FILE)).not.toContain(
      await deriveRecipient(new Secret(readOld("sops-age-key"))),
    );
    await castle.kubectl("-n", "default", "delete", "secret/vault");
    await castle.run("reconcile");
    await expectPassword("first");
  });

  it("git: the lab's server refuses the old token, and Flux fetches with the new one", async () => {
    await rotate("git", "finished new-key");
    await expect(manifests.read(SECRET_FILE)).rejects.toThrow(/authentication|username|401/i);
    manifests = await ManifestsClone.open(castle);
    await pushPassword("second");
    await castle.run("reconcile");
    await expectPassword("second");
  });

  it("leaves castle up nothing to change, and prints no key", async () => {
    await castle.run("plan");
    const current = await (await backUp("last")).open(await readIdentity());
    const keys = [old, current.secrets].flatMap((secrets) =>
      ["volumes-key", "sops-age-key"].flatMap((name) => secrets.get(name) ?? []),
    );
    const secrets = [...keys, oldIdentity, await readIdentity()].map((key) => key.reveal());
    expect(
      containsSecret(castle.outputs.join("\n"), [...secrets, firstKey.login.AWS_SECRET_ACCESS_KEY]),
    ).toBe(false);
    expect(await findExposedFiles(castle.folder, secrets)).toEqual([]);
  });

  it("restores the backup from before on a machine with only the new identity, and keeps the new keys", async () => {
    await castle.run("down", "--yes", "--delete-volumes");
    const other = await castle.elsewhere();
    onTestFinished(() => rm(other.folder, { recursive: true }));
    const identity = await readIdentity();
    Object.assign(other.env, castle.env, { CASTLE_AGE_IDENTITY: identity.reveal() });
    await other.run("restore", backup, "--allow-old", "--yes");
    expect(await runOnVolume(other, "cat photo")).toBe("before");
    await expectPassword("second", other);
    expect(await readSopsSecret(other)).not.toContain(readOld("sops-age-key"));
    const next = await backUp("restored", other);
    await expect(next.open(oldIdentity)).rejects.toMatchObject({ code: "backup/key" });
    expect((await next.open(identity)).manifest.volumes).toMatchObject({
      held: [{ claim: "notes/data" }],
      missing: [],
    });
  });
});
