import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { backupFileName } from "../../src/formats/backup/file-name.ts";
import type { BackupStorage } from "../../src/clients/storage/storage.ts";
import { repositoryFolder } from "../../src/formats/backup/repository.ts";
import { formatSidecars } from "../../src/formats/backup/sidecars.ts";
import { openBackupStorage, openStorageAt } from "../../src/cluster/backup/open-storage.ts";
import { resolvePaths } from "../../src/cluster/context/context.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { buildKubeconfig, currentEntries, withServer } from "../../src/clients/kubernetes/kubeconfig.ts";
import { SCHEDULE_SECRET } from "../../src/cluster/backup/take/protection.ts";
import { addLiveData, addVolumes } from "../../src/features/diff/live-claims.ts";
import { SCHEDULE_FILES } from "../../src/formats/backup/schedule.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { createChange } from "../fixtures/diff-repository.ts";
import { startHangingServer } from "../fixtures/hanging-server.ts";
import { startS3Server } from "../fixtures/s3-server.ts";
import { addLineage } from "../../src/formats/backup/origin.ts";

let server: ApiServer;
/** The virtual IP of each castle.yaml whose cluster was contacted. */
const contacted: unknown[] = [];

vi.mock(import("../../src/cluster/infrastructure/proxmox.ts"), async (load) => {
  const real = await load();
  const createProxmoxInfrastructure: typeof real.createProxmoxInfrastructure = (...args) => ({
    ...real.createProxmoxInfrastructure(...args),
    api: async () => {
      contacted.push(args[0].network.vip);
      const { port } = new URL(String(currentEntries(server.kubeconfig)?.cluster["server"]));
      return [{ host: "127.0.0.1", port: Number(port) }];
    },
  });
  return { createProxmoxInfrastructure };
});

const SPEC = `castle: home
hypervisor:
  proxmox: { endpoint: "https://192.0.2.2:8006", node: pve1, datastore: local-lvm, imageDatastore: local, bridge: vmbr0 }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1, vip: 192.0.2.10 }
nodes: { controlPlanes: { count: 1, from: 192.0.2.11 }, workers: { count: 1, from: 192.0.2.21 } }
backup: { volumes: { include: [shelf/book-files] } }
`;
const BACKED_UP = /Backup of shelf\/book-files: backed up 3 hours ago, not verified; the newest is home-/;

async function create(path: string, body: object): Promise<void> {
  expect(await server.api.call({ method: "POST", path: `/api/v1/${path}`, body })).toMatchObject({
    status: 201,
  });
}

beforeAll(async () => {
  server = await openApiServer();
  for (const name of ["shelf", SCHEDULE_SECRET.namespace]) await create("namespaces", { metadata: { name } });
  for (const [name, policy] of [
    ["book-files", "Delete"],
    ["data-operator-0", "Retain"],
  ]) {
    const [accessModes, capacity] = [["ReadWriteOnce"], { storage: "1Gi" }];
    const volume = {
      hostPath: { path: `/${name}` },
      claimRef: { namespace: "shelf", name },
      persistentVolumeReclaimPolicy: policy,
    };
    await create("persistentvolumes", { metadata: { name }, spec: { accessModes, capacity, ...volume } });
    const spec = { accessModes, resources: { requests: capacity }, volumeName: name };
    await create("namespaces/shelf/persistentvolumeclaims", { metadata: { name }, spec });
  }
});
afterAll(() => server.close());

/** The newest of them lacks the claim. */
async function addBackups(storage: BackupStorage, now: Date): Promise<void> {
  const claim = {
    claim: "shelf/book-files",
    node: "a",
    disk: "1",
    snapshot: "1",
    bytes: 1,
    files: 1,
    hook: false,
    consistency: { pointInTime: true },
  };
  await storage.write(`${repositoryFolder("home")}/snapshots/${claim.snapshot}`, Buffer.of());
  for (const hours of [1, 3, 27]) {
    const name = backupFileName({ castle: "home", taken: new Date(now.getTime() - hours * 3_600_000) });
    const volumes = { held: hours === 1 ? [] : [claim], missing: [], foreign: [], disks: [] };
    await storage.write(name, Buffer.from("backup"));
    for (const [file, content] of formatSidecars(
      name,
      addLineage({ cluster: "1", hypervisor: "proxmox:192.0.2.2" }),
      volumes,
    ))
      await storage.write(file, content);
  }
}

function prepare(files: Record<string, string> = {}) {
  contacted.length = 0;
  const repository = createChange("namespace-pruned", {
    ...files,
    "../kubeconfig": server.kubeconfig.reveal(),
  });
  const CASTLE_PARTS = resolvePaths({ env: process.env, executable: "" }).parts;
  const terminal = {
    cwd: repository.cwd,
    now: () => new Date(),
    env: { ...repository.env, CASTLE_PARTS, CASTLE_PARTS_SOURCE: "build" },
  };
  const diff = async (...words: readonly string[]) => {
    const { exit, stdout, stderr } = await castle(terminal, "diff", ...words);
    expect(exit).toBe(3);
    return stdout + stderr;
  };
  return { ...repository, context: fakeTerminal(terminal).context, diff };
}

async function prepareCastle() {
  const prepared = prepare({ "castle.yaml": SPEC });
  const context = await loadCastle(prepared.context, "castle.yaml");
  await openSecretStore(context).put({ kubeconfig: server.kubeconfig });
  await addBackups(openBackupStorage(context), context.now());
  return prepared;
}

it("shows the newest backup of each claim in a deleted namespace, using the base's castle.yaml", async () => {
  const { diff, write, git } = await prepareCastle();
  write({ "castle.yaml": SPEC.replace("192.0.2.10", "192.0.2.99") });
  const files = git("ls-files", "--others", "--directory");
  const output = await diff();
  expect(output).toMatch(BACKED_UP);
  expect(output).toMatch(/book-files: backed up.*reclaim policy Delete/);
  expect(output).toMatch(/shelf\/data-operator-0: not protected.*reclaim policy Retain/);
  expect(contacted).toEqual(["192.0.2.10"]);
  expect(git("ls-files", "--others", "--directory")).toBe(files);
});

it("contacts nothing for a rehearsal, offline, without claims, or with secrets that the change adds", async () => {
  const { diff, commit, context } = await prepareCastle();
  const access = { file: "castle.yaml", offline: false, rehearse: false };
  const trust = { findTrusted: (path: string) => path };
  const entry = {
    object: "a",
    fate: "deleted",
    reason: "",
    steps: [],
    claims: [{ namespace: "shelf", name: "data-*" }],
  } as const;
  await addVolumes(context, trust, access, []);
  await addVolumes(context, trust, { ...access, rehearse: true }, [entry]);
  expect(await diff("--offline")).toContain("book-files: unknown");
  commit();
  expect(await diff()).toMatch(/book-files: unknown[^]*adds home.secrets.age/);
  expect(contacted).toEqual([]);

  const entries = ["clusters/home", "clusters/test"].map((cluster) => ({ ...entry, cluster }));
  expect(await addVolumes(context, trust, access, entries)).toMatchObject([
    { volumes: [{ claim: "shelf/data-operator-0" }] },
    { volumes: [{ protection: "unknown" }] },
  ]);
});

it("shows the backups although the API server hangs", async () => {
  const { diff, write } = await prepareCastle();
  write({ "../kubeconfig": withServer(server.kubeconfig, (await startHangingServer()).url).reveal() });
  const output = await diff("--kubeconfig", "../kubeconfig");
  expect(output).toMatch(BACKED_UP);
  expect(output).toMatch(/shelf\/\*: unknown[^]*Cannot read the claims/);
});

it("does not show the backups of castle.yaml for the kubeconfig of another cluster", async () => {
  const { diff, context } = await prepareCastle();
  const { cluster, user } = currentEntries(server.kubeconfig)!;
  const kubeconfig = buildKubeconfig({
    cluster: { ...cluster, "certificate-authority-data": "b3RoZXI=" },
    user,
  });
  await openSecretStore(await loadCastle(context, "castle.yaml")).put({ kubeconfig });
  const output = await diff("--kubeconfig", "../kubeconfig");
  expect(output).toMatch(/book-files: unknown.*reclaim policy Delete/);
  expect(output).toContain("another CA than cluster home");
});

it.each(["home.secrets.age", "../kubeconfig"])(
  "does not assume the cluster of castle.yaml without %s",
  async (file) => {
    const { diff, cwd } = await prepareCastle();
    await rm(join(cwd, file));
    const output = await diff("--kubeconfig", "../kubeconfig");
    expect(output).toContain("book-files: unknown");
  },
);

it("finds scheduled backups with only a kubeconfig, and otherwise calls them unknown", async () => {
  const { diff, context } = prepare();
  const unknown = /book-files: unknown.*reclaim policy Delete/;
  expect(await diff("--kubeconfig", "../kubeconfig")).toMatch(unknown);
  const { environment: env, stop, proxy } = await startS3Server();
  onTestFinished(stop);
  const place = "s3://backups/home";
  await addBackups(openStorageAt({ ...context, env }, place, ""), context.now());
  const settings = {
    place,
    manifest: { castle: "home", cluster: "1", authority: "", talos: "" },
    s3: {
      endpoint: env.AWS_ENDPOINT_URL_S3,
      region: env.AWS_REGION,
      accessKey: env.AWS_ACCESS_KEY_ID,
      secretKey: env.AWS_SECRET_ACCESS_KEY,
    },
    selection: { include: ["*/*"] },
  };
  const stringData = { [SCHEDULE_FILES.settings]: JSON.stringify(settings) };
  await create(`namespaces/${SCHEDULE_SECRET.namespace}/secrets`, { metadata: SCHEDULE_SECRET, stringData });
  expect(await diff("--kubeconfig", "../kubeconfig")).toMatch(BACKED_UP);
  await proxy.cut();
  expect(await diff("--kubeconfig", "../kubeconfig")).toMatch(unknown);
});

it("reports a deleted namespace whose claims only the cluster knows", async () => {
  const { diff, git } = prepare();
  git("clean", "--force", "clusters/home/books.yaml");
  expect(await diff("--offline")).not.toContain("Namespace shelf: deleted");
  expect(await diff("--kubeconfig", "../kubeconfig")).toMatch(/Namespace shelf: deleted[^]*data-operator-0/);
});

it("trusts neither an unreadable cluster nor a class that its volume contradicts", async () => {
  const { context } = prepare();
  const report = {
    problems: [],
    restarts: [],
    images: [],
    objects: [],
    findings: [],
    data: [
      {
        object: "a",
        fate: "kept",
        reason: "StorageClass slow keeps the files.",
        steps: [],
        claims: [{ namespace: "shelf", name: "book-files" }],
      },
    ],
    unrendered: [{ object: "Namespace empty", reason: "", isAffected: false }],
  } as const;
  const read = (kubeconfig: string) =>
    addLiveData(
      context,
      { findTrusted: (path) => path },
      { file: "castle.yaml", offline: false, rehearse: false, kubeconfig },
      report,
    );
  expect(await read("../kubeconfig")).toMatchObject([{ object: "a", fate: "deleted" }]);
  expect(await read("../missing")).toMatchObject([
    { fate: "kept" },
    { object: "Namespace empty", fate: "deleted" },
  ]);
});
