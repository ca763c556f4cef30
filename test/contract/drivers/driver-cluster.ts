import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { onTestFinished, vi } from "vitest";
import type { HeldVolume, SavedClaim } from "../../../src/formats/backup/contents.ts";
import { createFolderStorage } from "../../../src/clients/storage/folder.ts";
import type { StepEvent } from "../../../src/support/journal/step.ts";
import { Events, Namespaces, Nodes } from "../../../src/clients/kubernetes/model/core.ts";
import { listPath, objectPath } from "../../../src/clients/kubernetes/model/kind.ts";
import { isTerminating, objectShape } from "../../../src/clients/kubernetes/model/meta.ts";
import { listClaimNames, type Pod, Pods } from "../../../src/clients/kubernetes/model/pod.ts";
import { find, get, list } from "../../../src/clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims, PersistentVolumes } from "../../../src/clients/kubernetes/model/storage.ts";
import { ReplicaSets } from "../../../src/clients/kubernetes/model/workload.ts";
import { createObject, patchObject } from "../../../src/clients/kubernetes/model/write.ts";
import { collectOutput } from "../../../src/clients/kubernetes/pod-exec.ts";
import { changeIfExists } from "../../../src/clients/kubernetes/read-resource.ts";
import type { CastleRun } from "../../../src/cluster/infrastructure/castle-run.ts";
import { recoverClaims } from "../../../src/cluster/backup/restore/recover-claims.ts";
import type { ClaimRecovery } from "../../../src/cluster/backup/restore/recovery-run.ts";
import { run } from "../../../src/support/run.ts";
import { Secret } from "../../../src/support/secret.ts";
import { Claims, nameSaved } from "../../../src/cluster/backup/volumes/claims/definitions.ts";
import { podFolder } from "../../../src/cluster/backup/volumes/claims/mounts.ts";
import { HOST } from "../../../src/cluster/backup/volumes/claims/temporary-pods.ts";
import { placeRecoveries } from "../../../src/cluster/backup/volumes/holds.ts";
import { DISK_PATH } from "../../../src/formats/cluster/data-disk.ts";
import { STORAGE_CLASS, volumePath } from "../../../src/manifests/platform/storage/layout.ts";
import * as mover from "../../../src/cluster/volumes/mover.ts";
import { writeBackup } from "../../../src/cluster/backup/volumes/write-backup.ts";
import type { ApiServer } from "../../fixtures/api-server.ts";
import { part } from "../../fixtures/parts.ts";
import { describeNodeFolder } from "../../fixtures/static-claims.ts";
import { openFolderMover } from "../backup/folder-mover.ts";
import { writeAs } from "../../fixtures/backup-history.ts";

export const { signal } = new AbortController();
export const namespace = "family";
export const REQUEST = {
  storageClassName: "fast",
  accessModes: ["ReadWriteOnce"],
  resources: { requests: { storage: "1Gi" } },
};
const NODE = "oak";

/**
 * The real API server, restic, and scripts of the movers. This class stands in for the kubelet and a CSI driver, whose
 * volumes are folders. Like external-provisioner, it provisions no claim whose source does not exist.
 */
export class DriverCluster {
  readonly warnings: string[] = [];
  /** The folders of the node that the movers have bound. */
  readonly sources = new Set<string>();
  /** The kubelet's event for a pod whose volume does not mount. */
  refuse: (claim: string, volume: string) => Promise<string | undefined> | string | undefined = () =>
    undefined;
  readonly api;
  readonly #kubeconfig;
  readonly #root;
  readonly #repository;
  readonly report = (event: StepEvent) =>
    void (event.type === "warning" && this.warnings.push(`${event.message} | ${event.hint ?? ""}`));

  private constructor({ api, kubeconfig }: ApiServer, root: string) {
    this.api = api;
    this.#kubeconfig = kubeconfig;
    this.#root = root;
    this.#repository = {
      storage: createFolderStorage(join(root, "place")),
      castle: "fort",
      key: new Secret("key"),
    };
  }

  /** Runs until the test ends, and then empties the server for the next test. */
  static async open(server: ApiServer): Promise<DriverCluster> {
    const root = await mkdtemp(join(tmpdir(), "castle-drivers-"));
    const cluster = new DriverCluster(server, root);
    const stop = new AbortController();
    const running = (async () => {
      for (; !stop.signal.aborted; await delay(100)) await cluster.#reconcile();
    })();
    onTestFinished(async () => {
      stop.abort();
      await Promise.allSettled([running]);
      await Promise.all([cluster.#clear(), rm(root, { recursive: true }), running]);
    }, 60_000);
    await mkdir(join(root, NODE));
    await createObject(server.api, Namespaces, { metadata: { name: namespace } }, signal);
    await createObject(server.api, Nodes, { metadata: { name: NODE } }, signal);
    const status = { conditions: [{ type: "Ready", status: "True" }] };
    await patchObject(server.api, Nodes, { name: NODE, signal }, { status });
    await cluster.#replaceMovers();
    return cluster;
  }

  folder(claim: string): string {
    return join(this.#root, NODE, "volumes", namespace, claim);
  }

  read(claim: string): Promise<string> {
    return readFile(join(this.folder(claim), "file"), "utf8");
  }

  findClaim(name: string) {
    return find(this.api, Claims, { namespace, name, signal });
  }

  /** A bound claim with one file, which has the claim's name as its text. */
  async addClaim(name: string, spec = {}, metadata = {}): Promise<void> {
    const claim = { metadata: { namespace, name, ...metadata }, spec: { ...REQUEST, ...spec } };
    await createObject(this.api, PersistentVolumeClaims, claim, signal);
    await this.provision(name, name);
  }

  /** Gives the claim a new volume. @param text of its only file */
  async provision(claim: string, text?: string): Promise<void> {
    const key = { namespace, name: claim, signal };
    const { metadata, spec: request } = await get(this.api, PersistentVolumeClaims, key);
    const name = `pvc-${metadata.uid}`;
    await rm(this.folder(claim), { recursive: true, force: true });
    await mkdir(this.folder(claim), { recursive: true });
    if (text !== undefined) await writeFile(join(this.folder(claim), "file"), text);
    const spec = {
      storageClassName: request.storageClassName,
      accessModes: REQUEST.accessModes,
      capacity: REQUEST.resources.requests,
      claimRef: { namespace, name: claim },
      ...(request.storageClassName === STORAGE_CLASS
        ? { local: { path: volumePath(key) }, nodeAffinity: describeNodeFolder(NODE, "").nodeAffinity }
        : { csi: { driver: "csi.example.org", volumeHandle: name } }),
    };
    await createObject(this.api, PersistentVolumes, { metadata: { name }, spec }, signal);
    await patchObject(this.api, PersistentVolumeClaims, key, { spec: { volumeName: name } });
  }

  /** @returns the folder of its volumes on the node */
  async runPod(name: string, claims: readonly string[], annotations = {}): Promise<string> {
    const volumes = claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
    const volumeMounts = claims.map((claim) => ({ name: claim, mountPath: `/${claim}` }));
    const spec = { nodeName: NODE, volumes, containers: [{ name, image: name, volumeMounts }] };
    const metadata = { namespace, name, annotations };
    await createObject(this.api, Pods, { metadata, spec }, signal);
    const isRunning = async () => {
      const pod = await find(this.api, Pods, { namespace, name, signal });
      return pod?.status.phase === "Running" && pod;
    };
    return HOST + podFolder(await vi.waitUntil(isRunning, 30_000));
  }

  async backUp({ hasDataDisk = false } = {}) {
    const repository = this.#repository;
    const about = {
      cluster: "",
      authority: "",
      talos: "",
      kubernetes: "",
      etcd: { revision: "1", objects: 0 },
    };
    const { volumes } = await writeBackup(
      {
        storage: repository.storage,
        retention: {},
        recipient: await identityToRecipient(await generateIdentity()),
        ...writeAs({ cluster: "", hypervisor: "lab:fort" }),
        cluster: {
          api: this.api,
          nodes: hasDataDisk ? [NODE] : [],
          openRepository: async () => repository,
          selection: { include: ["*/*"] },
        },
        report: this.report,
        now: () => new Date(),
        signal,
      },
      {
        manifest: { format: 1, castle: "fort", taken: new Date().toISOString(), ...about },
        snapshot: Buffer.of(),
        configuration: { spec: "", files: new Map(), secrets: new Map() },
      },
    );
    return { held: volumes?.held ?? [], missing: volumes?.missing ?? [], foreign: volumes?.foreign ?? [] };
  }

  /** Holds the claims, and recovers them as `castle up` does. @returns the messages of those that failed */
  async recover(claims: readonly SavedClaim[], held: readonly HeldVolume[], timeout: number, fields = {}) {
    await placeRecoveries(
      this.api,
      claims.map((saved) => ({ saved, ...fields })),
      signal,
    );
    const findCopy = (name: string) => {
      const copy = held.find(({ claim }) => claim === name);
      return Promise.resolve(copy && { ...copy, repository: this.#repository });
    };
    const failures: ClaimRecovery["failures"] = [];
    const recovery = {
      planHolds: () => Promise.resolve(),
      findCopy,
      results: [],
      checked: new Set(),
      failures,
    };
    const names = new Set(claims.map(nameSaved));
    const effects = held.flatMap(({ claim, snapshot }) =>
      names.has(claim) ? { kind: "restore-volume", claim, snapshot, ifEmpty: true } : [],
    );
    const castle = { nodes: [], backup: { volumes: { include: ["*/*"], exclude: [] } } };
    const up = { castle, report: this.report, signal, timeout, recovery, effects };
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- no machine is involved
    await recoverClaims(up as unknown as CastleRun, this.api, Promise.resolve());
    return failures.map(({ error }) => error.message);
  }

  /** Runs a hint's `castle kubectl` commands. @returns their output */
  async runCommands(commands: string): Promise<string> {
    const env = { HOME: this.#root, KUBECONFIG: join(this.#root, "kubeconfig"), NO_PROXY: "*" };
    await writeFile(env.KUBECONFIG, this.#kubeconfig.reveal(), { mode: 0o600 });
    const script = commands.replaceAll("castle kubectl --", '"$0"');
    return (await run("sh", ["-c", script, await part("kubectl")], { cwd: this.#root, env })).stdout;
  }

  async #clear(): Promise<void> {
    const admission = "/apis/admissionregistration.k8s.io/v1/validating";
    const policies = ["webhookconfigurations", "admissionpolicybindings", "admissionpolicies"];
    for (const path of [...policies.map((name) => admission + name), listPath(ReplicaSets, { namespace })])
      await this.api.call({ method: "DELETE", path });
    const clear = async () => {
      for (const kind of [Pods, PersistentVolumeClaims, PersistentVolumes])
        for (const { metadata } of await list(this.api, { ...kind, shape: objectShape }, { signal })) {
          const path = `${objectPath(kind, metadata)}?gracePeriodSeconds=0`;
          await changeIfExists(this.api, { method: "DELETE", path });
          await patchObject(this.api, kind, { ...metadata, signal }, { metadata: { finalizers: null } });
        }
    };
    // The server applies the deleted webhooks and holds for a moment longer.
    await vi.waitFor(clear, 30_000);
  }

  async #reconcile(): Promise<void> {
    for (const pod of await list(this.api, Pods, { signal })) {
      const path = objectPath(Pods, pod.metadata);
      if (isTerminating(pod)) await this.api.call({ method: "DELETE", path: `${path}?gracePeriodSeconds=0` });
      else if (pod.status.phase === "Pending") await this.#start(pod);
    }
  }

  async #start(pod: Pod): Promise<void> {
    const { name, uid, namespace: own } = pod.metadata;
    for (const claim of listClaimNames(pod.spec)) {
      const message = await this.#mount(claim);
      if (message === undefined) continue;
      const involvedObject = { kind: "Pod", namespace: own, name, uid };
      const event = { metadata: { namespace: own, name }, involvedObject, type: "Warning", message };
      return void (await createObject(this.api, Events, event, signal));
    }
    const binding = { metadata: { name }, target: { name: NODE } };
    if (pod.spec.nodeName === undefined)
      await this.api.call({
        method: "POST",
        path: `${objectPath(Pods, pod.metadata)}/binding`,
        body: binding,
      });
    await patchObject(this.api, Pods, { ...pod.metadata, signal }, { status: { phase: "Running" } });
  }

  /** @returns why the claim cannot be mounted yet */
  async #mount(claim: string): Promise<string | undefined> {
    const spec = (await this.findClaim(claim))?.spec;
    if (spec === undefined) return `persistentvolumeclaim "${claim}" not found`;
    if (spec.volumeName !== undefined) return this.refuse(claim, spec.volumeName);
    if (spec["dataSourceRef"] !== undefined) return "pod has unbound immediate PersistentVolumeClaims";
    return this.provision(claim).then(() => undefined);
  }

  async #listMounts(): Promise<string> {
    const mounts: string[] = [];
    for (const pod of await list(this.api, Pods, { fieldSelector: "status.phase=Running", signal }))
      for (const claim of listClaimNames(pod.spec)) {
        const volume = (await this.findClaim(claim))?.spec.volumeName;
        mounts.push(`${HOST}${podFolder(pod)}/kubernetes.io~csi/${volume}/mount`);
      }
    return mounts.join("\n");
  }

  async #replaceMovers(): Promise<void> {
    const restic = await part("restic");
    const open = (command: mover.MoverCommand) => {
      const { source, target = "" } = command.via?.bind ?? {};
      if (source !== undefined) this.sources.add(source);
      const env = { ...command.env, VOLUME: target.replace(DISK_PATH, join(this.#root, NODE)) };
      return openFolderMover(this.#root, restic, { ...command, env });
    };
    vi.spyOn(mover, "openInMover").mockImplementation((_, command) => open(command));
    vi.spyOn(mover, "runInMover").mockImplementation(async (_, command) => {
      if (command.script.includes("mountinfo")) return this.#listMounts();
      const result = await collectOutput(await open(command));
      mover.assertSucceeded(command.node, result, command.via);
      return result.stdout;
    });
  }
}
