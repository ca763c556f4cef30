import { copyFile, cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { STORAGE_NAMESPACE } from "../../../src/manifests/platform/storage/layout.ts";
import { BlogCastle } from "../../e2e/blog-castle.ts";
import { type CastleCommand, EVENTUALLY } from "../../e2e/castle-command.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { openEmptyFolder, SETUP_TIMEOUT_MS, writeManifests } from "../../e2e/data/clusters.ts";
import { fetchPage } from "../../e2e/page-visit.ts";
import { ensureDriversImage, ensureOperator } from "../../fixtures/data/images.ts";
import { buildDatabase, buildFileApp } from "../../fixtures/data/workloads.ts";
import { killCommand } from "../../fixtures/kill-command.ts";
import { canRunLab, partsStore } from "../../fixtures/parts.ts";
import { ensurePostgresImage } from "../../fixtures/postgres-image.ts";
import { startSftpServer } from "../../fixtures/sftp-server.ts";
import { useCluster } from "../scenario.ts";
import { data, EVERYTHING } from "./cluster.ts";

const APPS = [
  { name: "photos", storageClass: "local-path" },
  { name: "notes", storageClass: "castle" },
];
const NAMES = APPS.map(({ name }) => name);
const NEW_INGRESS = "192.168.77.230";

/** So that castle reads no SSH key or known host of the user who runs the tests. */
function useOwnHome({ env, folder }: CastleCommand): string {
  Object.assign(env, { HOME: folder, SSH_AUTH_SOCK: "", CASTLE_PARTS: partsStore.objects.root });
  return folder;
}

/** A real cluster's Git host and registry outlive its Proxmox host. Those of a lab are deleted with it. */
async function copyHostedServices(from: string, to: string): Promise<void> {
  for (const name of ["git/repositories", "registry"])
    await cp(join(from, name), join(to, name), { recursive: true });
}

async function loadImages(castle: CastleCommand): Promise<void> {
  for (const image of [
    await ensurePostgresImage(),
    (await ensureOperator()).image,
    await ensureDriversImage(),
  ])
    await castle.run("lab", "load", image);
}

async function deployApplications(castle: CastleCommand): Promise<void> {
  await loadImages(castle);
  await copyFile(
    new URL("../../fixtures/data/drivers.yaml", import.meta.url),
    join(castle.folder, "drivers.yaml"),
  );
  const objects = [
    ...buildDatabase({ data: "local-path", wal: "castle" }, "preferred"),
    ...APPS.flatMap(buildFileApp),
  ];
  for (const file of ["drivers.yaml", ...(await writeManifests(castle, objects))]) {
    // The operator's webhook has to start first.
    const apply = () =>
      castle.try("kubectl", "--", "apply", "--server-side", "-f", join(castle.folder, file));
    await vi.waitUntil(async () => (await apply()).exitCode === 0, EVENTUALLY);
  }
}

describe.skipIf(!canRunLab)("the loss of the only host", { timeout: SETUP_TIMEOUT_MS }, () => {
  const castle = useCluster(data, { createsCluster: true, isLast: true });

  it("is undone on one node in another network, by a restore that is killed and repeated", async () => {
    const nas = await startSftpServer();
    onTestFinished(nas.stop);
    const to = `${nas.url}/castle`;
    const blog = await BlogCastle.create(castle, "storage: { size: 4GiB }\n");
    await blog.publish();
    const [title = "no title"] =
      /<title>.*?<\/title>/s.exec((await fetchPage(castle, blog.ingress)).body) ?? [];
    await deployApplications(castle);
    const apps = new Applications(castle, NAMES);
    await apps.fill();
    // Only on leap days, so that the test decides which backup is the newest.
    await castle.editSpec(["backup"], { to, schedule: "0 0 29 2 *", volumes: EVERYTHING });
    await nas.trust(useOwnHome(castle));
    await nas.authorizePrinted((await castle.try("up", "--yes")).stderr);
    await castle.run("up", "--yes");
    const saved = await apps.read();
    await castle.kubectl("-n", STORAGE_NAMESPACE, "create", "job", "now", "--from=cronjob/backup");
    const readJob = () => castle.kubectl("-n", STORAGE_NAMESPACE, "get", "job/now");
    expect(await vi.waitUntil(async () => /Complete|Failed/.exec(await readJob())?.[0], EVENTUALLY)).toBe(
      "Complete",
    );

    const other = await openEmptyFolder(castle);
    onTestFinished(() => rm(other.folder, { recursive: true, force: true }));
    const hosted = join(other.folder, "hosted");
    await copyHostedServices(castle.labs.state, hosted);
    await castle.run("lab", "down", "--delete-volumes", "--yes");
    for (const name of ["castle.yaml", ".castle", "state", "config"])
      await rm(join(castle.folder, name), { recursive: true, force: true });
    await rm(blog.source, { recursive: true, force: true });
    await nas.trust(useOwnHome(other));
    await nas.addOwnerKey(other.folder);
    const restore = ["restore", "newest", "--from", to];
    await other.run(...restore, "--config-only");
    await other.editSpec(["network"], { cidr: "192.168.77.0/24" });
    await other.editSpec(["nodes"], { controlPlanes: { count: 1, workloads: true, memory: "8GiB" } });
    await copyHostedServices(hosted, other.labs.state);
    await other.run("lab", "up", "--install-tools");
    await loadImages(other);

    const plan = await other.run(...restore, "--dry-run");
    expect(plan).toMatch(
      /remove the Nodes that castle.yaml lacks: \S+cp-2, \S+cp-3, \S+worker-1, \S+worker-2/,
    );
    expect(plan).toContain(`the ingress from ${blog.ingress} to ${NEW_INGRESS}`);
    expect(plan).toMatch(/Moved to \S+cp-1: .*apps\/photos/);
    expect(plan).not.toContain("Without a node");
    expect((await killCommand(other, [...restore, "--yes"], "started recover-claims")).at).toBeDefined();
    const { stdout, stderr } = await other.try(...restore, "--yes", "-o", "json");
    expect(stdout + stderr).toContain('"CastleRestored"');
    const { emptyClaims, workloads = [] } = documents.CastleRestored.parse(JSON.parse(stdout));
    expect(emptyClaims).toEqual([]);
    expect(await other.kubectl("get", "nodes", "-o=name")).toBe(`node/${other.name}-cp-1`);
    await new Applications(other, NAMES, 1).expectData(saved);
    expect(workloads).toEqual([]);
    expect((await fetchPage(other, NEW_INGRESS)).body).toContain(title);
  });
});
