import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { backupFileName } from "../../src/formats/backup/file-name.ts";
import { planProtection } from "../../src/cluster/backup/schedule/install-schedule.ts";
import { describeWeakening, saveProtection } from "../../src/cluster/backup/take/protection.ts";
import { openStorage } from "../../src/cluster/backup/schedule/scheduled-backup.ts";
import { testLocation } from "../../src/cluster/backup/schedule/location-test.ts";
import { checkScheduleAccess, resolveAccess } from "../../src/cluster/backup/schedule/update-schedule.ts";
import { findBackupFile, readBackup } from "../../src/cluster/backup/find-backups.ts";
import type { CastleContext } from "../../src/cluster/context/context.ts";
import { fetchSecrets } from "../../src/cluster/secrets/current-secrets.ts";
import { awaitingLogin } from "../../src/cluster/secrets/secret-history.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { findPublicKey } from "../../src/cluster/backup/location/sftp-login.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { createProxmoxInfrastructure } from "../../src/cluster/infrastructure/proxmox.ts";
import { known } from "../../src/spec/known.ts";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { Secret } from "../../src/support/secret.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { type SftpServer, startSftpServer } from "../fixtures/sftp-server.ts";
import { fortressOnProxmox } from "../fixtures/talos/castle.ts";
import { TcpProxy } from "../fixtures/tcp-proxy.ts";

const BACKUP = backupFileName({ castle: "fort", taken: new Date("2026-01-01") });
let nas: SftpServer;
let home: string;
let context: CastleContext;
let warnings: string[];

const setUp = () => resolveAccess(context, openSecretStore(context));
const readRefusal = async () => {
  const error = await setUp().catch((thrown: unknown) => thrown);
  return error instanceof CastleError ? `${error.code}: ${error.message}\n${error.hint}` : "";
};
const plan = async () => {
  const { hypervisor } = fortressOnProxmox;
  if (hypervisor.kind === "lab") throw new Error("expected Proxmox");
  const infrastructure = createProxmoxInfrastructure(fortressOnProxmox, hypervisor, () => new Secret(""));
  return { ...(await planProtection({ ...context, infrastructure }, await setUp())), recipient: "" };
};
const list = (env = {}) =>
  castle({ cwd: home, env: { HOME: home, ...env } }, "backup", "list", "--from", `${nas.url}/fort`);

/** What castle up does before it changes anything. With `replies`, it has a terminal. */
async function startUp(replies?: (() => Promise<boolean>)[], signal = context.signal) {
  const shown: string[] = [];
  const terminal = replies && {
    tell: (text: string) => void shown.push(text),
    ask: (question: string) => (shown.push(question), known(replies.shift())()),
  };
  const own = { ...context, ...terminal, signal, castle: { ...context.castle } };
  awaitingLogin.add(own.castle);
  await fetchSecrets(own);
  const outcome = checkScheduleAccess(own).then(
    () => "ready",
    (error: CastleError) => `${error.message}\n${error.hint}`,
  );
  return { shown, outcome };
}
const [yes, no] = [async () => true, async () => false];
const listWarnings = () =>
  warnings.filter((one) => one.includes('"warning"') && !one.includes("Created the age identity"));
const listKeys = (text = "") => text.match(/^restrict .*/gm) ?? [];

/** The outcome and the warnings of a run without a terminal. */
async function runScript() {
  warnings = [];
  return [await (await startUp()).outcome, ...listWarnings()];
}

async function createOwnKey() {
  await mkdir(join(home, ".ssh"), { recursive: true });
  const file = join(home, ".ssh/id_ed25519");
  await execa(join(nas.programs, "ssh-keygen"), [
    "-q",
    "-t",
    "ed25519",
    "-N",
    "",
    "-C",
    "me@laptop",
    "-f",
    file,
  ]);
  return `restrict ${(await readFile(`${file}.pub`, "utf8")).trim()}`;
}

async function install() {
  await nas.trust(home);
  await nas.authorizePrinted(await readRefusal());
  const protection = await plan();
  await saveProtection(openSecretStore(context), protection, await setUp());
  return protection;
}

describe.skipIf(!canRunLab)("the login to a NAS", () => {
  beforeEach(async () => {
    nas = await startSftpServer();
    home = await mkdtemp(join(tmpdir(), "castle-nas-login-"));
    const spec = `castle: fort\nhypervisor: lab\nbackup: { to: "${nas.url}/fort", schedule: "@daily" }\n`;
    await writeFile(join(home, "castle.yaml"), spec);
    warnings = [];
    const report: CastleContext["report"] = (event) => void warnings.push(JSON.stringify(event));
    context = await loadCastle(fakeTerminal({ cwd: home, report }).context, "castle.yaml");
    await nas.openStorage("fort").write(BACKUP, Buffer.from("sealed"));
    return () => Promise.all([nas.stop(), rm(home, { recursive: true })]);
  }, 900_000);

  it("is set up by following the hints, and then needs only the secret store", async () => {
    const untrusted = await readRefusal();
    const keygen = await execa(join(nas.programs, "ssh-keygen"), ["-lf", "-"], {
      input: nas.hostKeys.ed25519,
    });
    expect(untrusted).toContain(
      `is not in your known hosts. Its fingerprint is ${keygen.stdout.split(" ")[1]}\n`,
    );
    await execa("sh", ["-c", known(untrusted.split("\n").at(-1))], { env: { HOME: home } });
    const refusal = await readRefusal();
    expect(refusal).toMatch(
      /^backup\/schedule: .* refused castle's SSH key .*\n.*\nrestrict ssh-ed25519 \S+ castle-fort$/,
    );
    expect(await readRefusal()).toBe(refusal);
    await nas.authorizePrinted(refusal);
    await rm(join(home, ".ssh"), { recursive: true });
    const { place, sftp } = await plan();
    expect((await list()).stdout).toContain(BACKUP);
    expect(await readdir(home)).not.toContain("sftp:");

    // The schedule's pod reaches the server at another address, as in a lab.
    const relay = await TcpProxy.open(nas.proxy.port);
    onTestFinished(() => relay.cut());
    const settings = { place, sftp: { ...known(sftp), endpoint: `sftp://nas@127.0.0.1:${relay.port}` } };
    const inPod = await openStorage(context, settings);
    expect([inPod.description, String(await inPod.read(BACKUP))]).toEqual([place, "sealed"]);

    const files = await readdir(home, { recursive: true, withFileTypes: true });
    const texts = files
      .filter((one) => one.isFile())
      .map((one) => readFile(join(one.parentPath, one.name), "utf8"));
    expect([refusal, ...warnings, ...(await Promise.all(texts))].join()).not.toContain("PRIVATE KEY");
  });

  it("takes one run on a terminal, which shows the same key after Ctrl-C", async () => {
    const own = await createOwnKey();
    const interruption = new AbortController();
    const first = await startUp([yes], interruption.signal);
    await expect.poll(() => first.shown, { timeout: 30_000 }).toHaveLength(2);
    interruption.abort();
    expect(await first.outcome).not.toBe("ready");
    expect(first.shown[0]).toMatch(/SHA256:.*ssh_host_ed25519_key.pub.*Trust this server/s);
    expect(listKeys(first.shown[1])).toEqual([expect.stringMatching(/ castle-fort$/), own]);

    const { shown, outcome } = await startUp([]);
    await expect.poll(() => shown, { timeout: 30_000 }).toEqual([first.shown[1]]);
    for (const line of listKeys(shown[0])) await nas.authorize(line);
    expect([await outcome, listWarnings()]).toEqual(["ready", []]);
  }, 120_000);

  it("trusts no server without the owner's yes, and never one whose key has changed", async () => {
    expect(await (await startUp([no])).outcome).toContain("is not in your known hosts");
    await nas.trust(home);
    await nas.reinstall();
    const { shown, outcome } = await startUp([]);
    expect([await outcome, shown]).toEqual([expect.stringContaining("has changed"), []]);
  });

  it("says each cause once without a terminal, and warns until the owner's key is accepted", async () => {
    expect(await runScript()).toEqual([expect.stringContaining("is not in your known hosts")]);
    await nas.trust(home);
    const refused = await runScript();
    expect(refused).toEqual([expect.stringContaining("refused castle's SSH key")]);
    await nas.authorizePrinted(refused.join());
    expect(await runScript()).toEqual([
      "ready",
      expect.stringMatching(/found no key.*ssh-keygen -t ed25519/),
    ]);
    await saveProtection(openSecretStore(context), await plan(), await setUp());
    // As in a CI job.
    expect(await runScript()).toEqual(["ready"]);
    const own = await createOwnKey();
    expect(await runScript()).toEqual(["ready", expect.stringContaining(own)]);
    await nas.authorize(own);
    expect(await runScript()).toEqual(["ready"]);
  });

  it("asks for the owner's key until it is accepted, or the owner goes on without it", async () => {
    await nas.trust(home);
    await nas.authorizePrinted(await readRefusal());
    warnings = [];
    expect([await (await startUp([no])).outcome, listWarnings()]).toEqual([
      "ready",
      [expect.stringContaining("found no key")],
    ]);
    expect(await (await startUp([])).outcome).toBe("ready");
    await rm(join(home, ".castle"), { recursive: true });
    warnings = [];
    let own = "";
    const { shown, outcome } = await startUp([
      async () => ((own = await createOwnKey()), true),
      async () => (await nas.authorize(own), true),
    ]);
    expect([await outcome, listKeys(shown[1]), listWarnings()]).toEqual(["ready", [own], []]);
  });

  it("is tested as the schedule's pod meets it", async () => {
    const settings = await install();
    const test = async (changes = {}) =>
      testLocation(await openStorage(context, { ...settings, ...changes }), "fort", context.signal);
    expect(await test()).toEqual({ state: "writable" });
    expect(await readdir(join(nas.share, "fort"))).not.toContain("fort.write-test");
    expect(await test({ place: nas.url.replace("/backups", "/other") })).toMatchObject({
      message: expect.stringContaining("cannot be written: Permission denied"),
    });
    await nas.proxy.cut();
    expect(await test()).toMatchObject({ message: expect.stringContaining("cannot be reached") });
  });

  it("accepts the hint's host key on a computer without ssh-keygen", async () => {
    await execa("sh", ["-c", known((await readRefusal()).split("\n").at(-1))], { env: { HOME: home } });
    vi.stubEnv("PATH", home);
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(await readRefusal()).toContain("refused castle's SSH key");
    await appendFile(join(home, ".ssh/known_hosts"), `@revoked * ${nas.hostKeys.ed25519}\n`);
    expect(await readRefusal()).toContain("is not in your known hosts");
  });

  it("never gives the owner's key to the schedule", async () => {
    await nas.trust(home);
    await nas.addOwnerKey(home);
    expect(await readRefusal()).toContain("refused castle's SSH key");
  });

  it("keeps the schedule's key while the NAS is off", async () => {
    const installed = await install();
    expect(await readdir(join(nas.share, "fort/fort.keys/secrets"))).not.toEqual([]);
    await nas.proxy.cut();
    expect(await plan()).toEqual(installed);
    expect(warnings.at(-1)).toMatch(/cannot be reached.*keep their stored key/);
  });

  it("refuses another host key until the owner trusts it, and asks before the schedule does", async () => {
    const installed = await install();
    await nas.reinstall();
    expect((await list()).stderr).toContain("has changed, so this may be another server");
    expect(await plan()).toEqual(installed);
    await nas.trust(home);
    expect(describeWeakening(installed, await plan())).toEqual([
      "let scheduled backups trust another SSH host key",
    ]);
  });

  it("gets a new key after the old one is discarded", async () => {
    const installed = await install();
    const { exit = 0 } = await castle({ cwd: home }, ..."secrets rollback none backup-ssh --yes".split(" "));
    expect([exit, await plan()]).toEqual([0, installed]);
    await nas.authorizePrinted(known(warnings.at(-1)));
    expect(describeWeakening(installed, await plan())).toEqual(["give the cluster another SSH key"]);
  });

  it.each(["ed25519", "ecdsa", "rsa"])("needs only the owner's %s key in an empty folder", async (type) => {
    await rm(join(home, "castle.yaml"));
    await nas.trust(home, nas.hostKeys.ecdsa);
    expect((await list()).stderr).toContain("refused your SSH keys");
    await nas.addOwnerKey(home, type);
    expect((await list({ SSH_AUTH_SOCK: join(home, "gone") })).stdout).toContain(BACKUP);
    const found = await findBackupFile(fakeTerminal({ cwd: home }).context, `${nas.url}/fort/${BACKUP}`);
    expect(String(await readBackup(known(found)))).toBe("sealed");
    expect(await readdir(home)).toEqual([".ssh"]);
  });

  it("uses the owner's agent for a key with a passphrase", async () => {
    await nas.trust(home);
    const env = { SSH_AUTH_SOCK: join(home, "agent") };
    const key = await nas.addOwnerKey(home);
    const agent = execa(join(nas.programs, "ssh-agent"), ["-D", "-a", env.SSH_AUTH_SOCK], { reject: false });
    onTestFinished(async () => void (agent.kill() && (await agent)));
    await expect.poll(() => readdir(home)).toContain("agent");
    await execa(join(nas.programs, "ssh-add"), [key], { env });
    await execa(join(nas.programs, "ssh-keygen"), ["-p", "-N", "passphrase", "-f", key]);
    expect((await list()).stderr).toContain("ssh-add");
    expect((await list(env)).stdout).toContain(BACKUP);
    const [, blob] = (await readFile(`${key}.pub`, "utf8")).split(" ");
    expect(await findPublicKey({ ...context, env: { HOME: home, ...env } })).toContain(blob);
    expect(
      await findPublicKey({ ...context, env: { HOME: home, SSH_AUTH_SOCK: join(home, "gone") } }),
    ).toBeUndefined();
  });

  it("is not used while the folder that 0.5.0 made of the address has backups", async () => {
    const folder = join(home, `${nas.url}/fort`);
    await mkdir(folder, { recursive: true });
    await writeFile(join(folder, BACKUP), "");
    const { stdout, stderr } = await list();
    expect([stdout, stderr]).toEqual([
      expect.stringContaining(folder),
      expect.stringContaining("castle still uses it"),
    ]);
  });
});
