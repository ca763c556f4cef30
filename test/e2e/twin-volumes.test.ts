import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { sharedFolder } from "../../src/lab/machine/names.ts";
import { rehearseUpgrade } from "../../src/features/rehearsal/rehearse.ts";
import { planTwin, withTwin } from "../../src/features/rehearsal/twin.ts";
import { createUpgradeTools } from "../../src/features/upgrade/tools.ts";
import { exists } from "../../src/support/exists.ts";
import { versions } from "../../src/support/versions.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { POSTGRES_IMAGE } from "../fixtures/postgres-image.ts";
import { createRehearsalCluster } from "../fixtures/rehearsal-cluster.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { nextPatch, prepareNextPatch } from "./next-patch.ts";
import { onTwin, requestTwin, TWIN_OPTIONS } from "./twin.ts";

type Kubectl = (...args: string[]) => Promise<string>;

const LONG = { timeout: 1_800_000 };
const BUCKET_HOST = "bucket.example.com";

/** A Deployment in the namespace shop that becomes ready only after the script has succeeded. */
function buildWitness(name: string, script: string, claimName?: string) {
  const container = { image: POSTGRES_IMAGE, volumeMounts: [{ name: "data", mountPath: "/data" }] };
  const spec = {
    terminationGracePeriodSeconds: 1,
    securityContext: { runAsUser: 999 },
    initContainers: [
      { ...container, name: "check", command: ["sh", "-c", `until ${script}; do sleep 2; done`] },
    ],
    containers: [{ ...container, name, command: ["sleep", "infinity"] }],
    volumes: [{ name: "data", persistentVolumeClaim: claimName && { claimName } }],
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace: "shop" },
    spec: { selector: { matchLabels: { name } }, template: { metadata: { labels: { name } }, spec } },
  };
}

const NEW_CLAIM = [
  {
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name: "nas" },
    provisioner: "nfs.csi.k8s.io",
  },
  {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "uploads", namespace: "shop" },
    spec: {
      storageClassName: "nas",
      accessModes: ["ReadWriteMany"],
      resources: { requests: { storage: "1Ti" } },
    },
  },
  buildWitness("uploads", "touch /data/file", "uploads"),
];

describe.skipIf(!canRunLab)("the twin of a cluster with volumes", () => {
  let castle: CastleCommand;
  let s3: S3Server;
  const onCluster: Kubectl = (...args) => castle.kubectl(...args);

  async function deploy(kubectl: Kubectl, name: string, items: readonly object[]): Promise<void> {
    await kubectl(
      "apply",
      "-f",
      await castle.file("objects.json", { apiVersion: "v1", kind: "List", items }),
    );
    await kubectl(
      "-n",
      "shop",
      "rollout",
      "status",
      `deployment/${name}`,
      `--timeout=${EVENTUALLY.timeout}ms`,
    );
  }

  /** Through the uplink, and through the relay that scheduled backups use. */
  async function reachBucket(kubectl: Kubectl): Promise<string> {
    const relay = await (await castle.lab()).control.call("relay", {
      endpoint: s3.environment.AWS_ENDPOINT_URL_S3,
    });
    const script = `Promise.allSettled(process.argv.slice(1).map((url) => fetch(url))).then((all) => console.log(all.map(({ status }) => status).join()))`;
    const command = ["node", "-e", script, `http://${BUCKET_HOST}`, relay.endpoint];
    return kubectl("-n", "notes", "exec", "deployment/notes", "--", ...command);
  }

  async function expectNoTwin(): Promise<void> {
    expect(await castle.findLeftovers({ name: `${castle.name}-twin` })).toEqual([]);
    expect(await readdir(castle.home)).not.toContain("twin");
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-copied");
    s3 = await startS3Server();
    Object.assign(castle.env, s3.environment, {
      CASTLE_LAB_UPSTREAMS: `${BUCKET_HOST}:80=127.0.0.1:${s3.proxy.port},*=deny`,
    });
    await createRehearsalCluster(castle);
    await deploy(onCluster, "rows", [
      buildWitness("rows", "psql -h db -Atc 'select count(*) from customers' | grep -x 3"),
    ]);
    // The smallest upgrade: it needs no parts of another release.
    await castle.editSpec(["talos"], { extensions: ["siderolabs/qemu-guest-agent"] });
  }, LONG.timeout);
  afterAll(() => Promise.all([castle.remove(), s3.stop()]));

  it("keeps the data from other users, and removes it after an interruption", async () => {
    const folder = sharedFolder(`${castle.labs.state}-twin`);
    const command = castle.start("upgrade", "--rehearse");
    await vi.waitUntil(() => exists(join(folder, "shop/data-db-0")), { ...EVENTUALLY, interval: 50 });
    expect(await stat(folder)).toMatchObject({ uid: 0, mode: 0o40700 });
    command.kill("SIGINT");
    expect((await command).stderr).toContain("command/interrupted");
    await expectNoTwin();
  });

  it("has the rows in upgrade --rehearse, and tests no workload without its data", LONG, async () => {
    const { rehearsal } = await castle.ask(
      documents.CastleUpgrade,
      "upgrade",
      "--rehearse",
      "--volumes=shop/*",
    );
    expect(rehearsal?.findings).toEqual([]);
    expect(rehearsal?.untried).toEqual([
      "Deployment media/media: the twin has no data for media/files, because it is excluded from backups",
      "Deployment notes/notes: the twin has no data for notes/files, because it was not selected",
    ]);
    expect(rehearsal?.volumes.filter(({ restored }) => restored)).toMatchObject([
      { claim: "shop/data-db-0" },
    ]);
    await expectNoTwin();
  });

  it(
    "keeps the data through a Talos upgrade, binds a new claim, and cannot reach the bucket",
    LONG,
    async () => {
      expect(await reachBucket(onCluster)).toBe("fulfilled,fulfilled");
      await castle.run("backup");
      await castle.run("stop", "--yes");
      const { buildSystem } = await prepareNextPatch(castle);
      await onTwin(castle, async (twin) => {
        const { findings, untried } = await rehearseUpgrade(twin, {
          targets: { talos: nextPatch.talos, kubernetes: versions.kubernetes },
          tools: { ...createUpgradeTools(twin.context, undefined), buildSystem },
          workloads: ["Deployment shop/rows"],
          until: undefined,
        });
        expect({ findings, untried }).toEqual({
          findings: [],
          untried: [expect.stringContaining("media/files")],
        });
        const env = {
          KUBECONFIG: twin.run.home.kubeconfig,
          KUBECACHEDIR: join(castle.folder, "kubectl-cache"),
        };
        const kubectl: Kubectl = async (...args) =>
          (await execa(await part("kubectl"), args, { env })).stdout;
        expect(await kubectl("get", "nodes", "-o=wide")).toContain(nextPatch.talos);
        expect(await kubectl("-n", "notes", "exec", "deployment/notes", "--", "cat", "/data/page")).toBe(
          "notes",
        );
        expect(await kubectl("-n", "media", "get", "pods")).toContain("ContainerCreating");
        expect(await reachBucket(kubectl)).toBe("rejected,rejected");
        await deploy(kubectl, "uploads", NEW_CLAIM);
        expect([...(await twin.listUntestable()).keys()]).toEqual(["Deployment media/media"]);
      });
      await expectNoTwin();
    },
  );

  it.each([
    {
      change: { bytes: 2 ** 50 },
      message: "The twin needs about",
      reason: "this machine has too little disk space",
    },
    { change: { snapshot: "0".repeat(64) }, message: "snapshot", reason: "the backup could not be read" },
    // Only the restore notices that the snapshot lacks this folder.
    { change: { claim: "media/files" }, message: "not found", reason: "the backup could not be read" },
  ])("goes without optional data if a copy has $change", async ({ change, message, reason }) => {
    const { context, request } = await requestTwin(castle);
    Object.assign(
      request.backup.manifest.volumes?.held.find(({ claim }) => claim === "notes/files") ?? {},
      change,
    );
    const listVolumes = async (isDataOptional: boolean) =>
      withTwin(
        context,
        await planTwin(context, { ...request, isDataOptional }),
        TWIN_OPTIONS,
        async ({ volumes }) => volumes,
      );
    await expect(listVolumes(false)).rejects.toThrow(message);
    expect(await listVolumes(true)).toContainEqual(
      expect.objectContaining({ claim: "shop/data-db-0", reason }),
    );
  });
});
