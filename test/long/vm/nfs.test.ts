import { chmod, chown, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { documents } from "../../../src/cli/documents.ts";
import { lanNamespace } from "../../../src/lab/namespaces.ts";
import { RESTIC_IMAGE } from "../../../src/manifests/platform/storage/images.ts";
import { CastleCommand } from "../../e2e/castle-command.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { buildStaticClaim, describeNodeFolder } from "../../fixtures/static-claims.ts";
import { type NfsServer, startNfsServer } from "./nfs-server.ts";

const GATEWAY = "192.168.1.1";
const [USER, GROUP] = [1234, 2345];
/** The second claim is a folder on the same node, which no fault of the share may affect. */
const [SHARE, NEIGHBOR] = ["default/share", "default/work"];
const TEST_TIMEOUT_MS = 1_800_000;
/** A hard mount waits forever, so a backup that ends before this has ended by itself. */
const HANG_SECONDS = 420;
const FILL = `umask 077; mkdir private; echo kept >private/note; head -c 300000 /dev/urandom >random
ln -s private/note link; ln random same; echo fixed >read-only; chmod 400 read-only`;

describe.skipIf(!canRunLab)("an NFS share that squashes root", { timeout: TEST_TIMEOUT_MS }, () => {
  let castle: CastleCommand;
  let server: NfsServer;

  const select = (...include: string[]) =>
    castle.spec(`nodes:
  controlPlanes: { count: 1 }
  workers: { count: 1, driver: qemu }
backup: { volumes: { include: ${JSON.stringify(include)} } }
`);

  async function runInApplication(script: string): Promise<string> {
    await castle.kubectl("rollout", "status", "deployment/notes", "--timeout=300s");
    return castle.kubectl("exec", "deployment/notes", "--", "sh", "-ec", `cd /share; ${script}`);
  }

  /** As the server has them. */
  async function listFiles(): Promise<string[]> {
    const args = ["-printf", "%p %M %U:%G %n %l\n", "-type", "f", "-exec", "sha256sum", "{}", "+"];
    return (await execa("find", args, { cwd: server.folder, lines: true })).stdout.toSorted();
  }

  async function listSnapshots(): Promise<string[]> {
    const args = ["snapshots", "--json", "--no-lock", "--no-cache", `--tag=claim=${SHARE}`];
    const output = await castle.run("volumes", "restic", "--", ...args);
    return z
      .array(z.object({ id: z.string() }))
      .parse(JSON.parse(output))
      .map(({ id }) => id);
  }

  async function backUp(expectedExitCode = 0) {
    const { exitCode, stdout, stderr } = await castle.startWithTimeout(HANG_SECONDS, "backup", "-o", "json");
    expect(exitCode, `${stdout}\n${stderr}`).toBe(expectedExitCode);
    return documents.CastleBackup.parse(JSON.parse(stdout)).volumes;
  }

  async function expectShareToFail(reason: RegExp): Promise<void> {
    const before = await listSnapshots();
    expect.soft(await backUp(3)).toMatchObject({
      held: [{ claim: NEIGHBOR, files: 1 }],
      missing: [{ claim: SHARE, reason: expect.stringMatching(reason) }],
    });
    expect(await listSnapshots()).toEqual(before);
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-vm-nfs");
    await select("*/*");
    await castle.run("up", "--install-tools");
    server = await startNfsServer(lanNamespace(castle.name), GATEWAY);
    await chown(server.folder, USER, GROUP);
    await chmod(server.folder, 0o700);
    const workers = "--selector=!node-role.kubernetes.io/control-plane";
    const node = await castle.kubectl("get", "nodes", workers, "-o=jsonpath={.items[0].metadata.name}");
    const items = [
      ...buildStaticClaim({ namespace: "default", name: "share" }, server.source, "ReadWriteMany"),
      ...buildStaticClaim({ namespace: "default", name: "work" }, describeNodeFolder(node, "/var/work")),
      buildApplication(),
    ];
    await castle.kubectl(
      "create",
      "-f",
      await castle.file("notes.json", { apiVersion: "v1", kind: "List", items }),
    );
    await runInApplication(FILL);
  }, TEST_TIMEOUT_MS);
  afterAll(async () => {
    await server?.stop();
    await castle.remove();
  });

  it("can be read by the application's user, but not by root", async () => {
    expect(await runInApplication("cat link /work/as-root")).toMatch(/^kept\n.*Permission denied/);
  });

  it("is not selected by */*", async () => {
    expect(await backUp()).toMatchObject({
      held: [{ claim: NEIGHBOR }],
      foreign: [{ claim: SHARE, reason: expect.stringContaining("file share") }],
    });
  });

  it("is backed up if it is named", async () => {
    await select("*/*", SHARE);
    const volumes = await backUp();
    expect(volumes).toMatchObject({ held: [{ claim: SHARE, files: 4 }, { claim: NEIGHBOR }], foreign: [] });
    expect(await listSnapshots()).toEqual([volumes?.held[0]?.snapshot]);
  });

  it("is restored with its owners, modes and links", async () => {
    const files = await listFiles();
    await runInApplication("echo changed >private/note; rm link same; chmod 644 random; touch later");
    await castle.run("volumes", "restore", SHARE, "--yes");
    expect(await listFiles()).toEqual(files);
    expect(await runInApplication("cat link")).toBe("kept");
  });

  it("fails without a snapshot if a file cannot be read", async () => {
    const file = join(server.folder, "only-root");
    await writeFile(file, "unreadable", { mode: 0o600 });
    onTestFinished(() => rm(file));
    await expectShareToFail(/only-root/);
  });

  it("fails without a snapshot if its server stops responding", async () => {
    server.pause();
    onTestFinished(server.resume);
    await expectShareToFail(/respond|did not start/);
  });

  it("is backed up again when its server is back", async () => {
    expect(await backUp()).toMatchObject({ held: [{ claim: SHARE, files: 4 }, { claim: NEIGHBOR }] });
  });
});

function buildApplication() {
  const [labels, claims] = [{ app: "notes" }, ["share", "work"]];
  const common = {
    image: RESTIC_IMAGE,
    volumeMounts: claims.map((name) => ({ name, mountPath: `/${name}` })),
  };
  const tryAsRoot = ["sh", "-c", "ls /share >/work/as-root 2>&1 || true"];
  const spec = {
    securityContext: { runAsUser: USER, runAsGroup: GROUP },
    terminationGracePeriodSeconds: 1,
    initContainers: [{ ...common, name: "root", command: tryAsRoot, securityContext: { runAsUser: 0 } }],
    containers: [{ ...common, name: "notes", command: ["sleep", "86400"] }],
    volumes: claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { namespace: "default", name: "notes" },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}
