import { randomBytes } from "node:crypto";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, vi } from "vitest";
import { createFolderStorage } from "../../../src/clients/storage/folder.ts";
import type { BackupStorage } from "../../../src/clients/storage/storage.ts";
import * as programs from "../../../src/cluster/tools/programs.ts";
import * as secretStore from "../../../src/cluster/secrets/secret-store.ts";
import type { StepEvent } from "../../../src/support/journal/step.ts";
import type { KubernetesApi } from "../../../src/clients/kubernetes/api.ts";
import * as podExec from "../../../src/clients/kubernetes/pod-exec.ts";
import { run } from "../../../src/support/run.ts";
import { Secret } from "../../../src/support/secret.ts";
import * as clusterIdentity from "../../../src/clients/talos/cluster-identity.ts";
import * as mover from "../../../src/cluster/volumes/mover.ts";
import { TemporaryPods } from "../../../src/cluster/backup/volumes/claims/temporary-pods.ts";
import { withResticAccess } from "../../../src/cluster/backup/volumes/local-restic.ts";
import { listIds, type VolumeRepository } from "../../../src/cluster/backup/volumes/repository.ts";
import { writeBackup } from "../../../src/cluster/backup/volumes/write-backup.ts";
import { castle } from "../../fixtures/cli-context.ts";
import { memoryStore } from "../../fixtures/memory-store.ts";
import { part } from "../../fixtures/parts.ts";
import { openFolderMover } from "./folder-mover.ts";
import { writeAs } from "../../fixtures/backup-history.ts";
import { addLineage } from "../../../src/formats/backup/origin.ts";
import type { WrittenBackup } from "../../../src/cluster/backup/files/store-backup.ts";

// Real restic, sh and commands. The data disk of the node w1 is a folder.
export const restic = await part("restic");
// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only lists are requested
export const api = { call: async () => ({ status: 200, body: { items: [] } }) } as unknown as KubernetesApi;
export const { signal } = new AbortController();
export const identity = await generateIdentity();
export const writer = addLineage({ cluster: "id", hypervisor: "lab:fort" });
const SPEC = "castle: fort\nhypervisor: lab\n";
const key = new Secret("the key");
export let root: string;
export let repository: VolumeRepository;
export let warnings: string[];

const openLocalMover = (_: KubernetesApi, command: mover.MoverCommand) =>
  openFolderMover(root, restic, command);

/** Backups go to this folder or storage from now on. */
export function useLocation(place: string | BackupStorage) {
  repository = {
    storage: typeof place === "string" ? createFolderStorage(place) : place,
    castle: "fort",
    key,
  };
}

export async function setUp() {
  root = await mkdtemp(join(tmpdir(), "castle-retention-"));
  useLocation(join(root, "fort.backups"));
  warnings = [];
  await writeFile(join(root, "castle.yaml"), SPEC);
  const store = memoryStore();
  await store.put({ "talos-secrets": new Secret("bundle"), "volumes-key": key });
  vi.spyOn(secretStore, "openSecretStore").mockReturnValue(store);
  vi.spyOn(clusterIdentity, "clusterIdentity").mockReturnValue({ id: writer.cluster, authority: "" });
  vi.spyOn(programs, "findRestic").mockResolvedValue(restic);
  vi.spyOn(mover, "openInMover").mockImplementation(openLocalMover);
  vi.spyOn(mover, "runInMover").mockImplementation(
    async (...call) => (await podExec.collectOutput(await openLocalMover(...call))).stdout,
  );
  vi.spyOn(mover, "listMovers").mockResolvedValue([{ node: "w1", pod: "mover-now", ready: true }]);
  vi.spyOn(TemporaryPods.prototype, "provideWatcher").mockResolvedValue("watcher");
  return () => rm(root, { recursive: true });
}

export const inPlace = (name: string) => join(root, "fort.backups", name);
const report = (event: StepEvent) => void (event.type === "warning" && warnings.push(event.message));
export const listSnapshots = () => listIds(repository, "snapshots");
export const snapshotOf = ({ volumes }: WrittenBackup, name = "photos") =>
  volumes?.held.find(({ claim }) => claim === `home/${name}`)?.snapshot ?? "";
export const runRestic = (...args: string[]) =>
  withResticAccess(repository, ({ env, flags }) =>
    run(restic, [...args, ...flags, "--no-cache"], { env, cwd: root }),
  );

/** Overwrites the claim's files in place, and deletes the further ones. */
export async function fill(name: string, files: number, bytes = 10_000) {
  const folder = join(root, "w1/volumes/home", name);
  await mkdir(folder, { recursive: true });
  for (const file of await readdir(folder)) if (Number(file) >= files) await rm(join(folder, file));
  for (let index = 0; index < files; index++) await writeFile(join(folder, `${index}`), randomBytes(bytes));
}

/** As the schedule does it, without an identity. */
export async function backUp(retention: { count?: number } = { count: 1 }) {
  const about = { authority: "", talos: "", kubernetes: "", etcd: { revision: "1", objects: 0 } };
  const recipient = await identityToRecipient(identity);
  const cluster = { api, nodes: ["w1"], openRepository: async () => repository };
  return writeBackup(
    {
      ...repository,
      ...writeAs(writer),
      retention,
      recipient,
      cluster,
      report,
      now: () => new Date(),
      signal,
    },
    {
      manifest: { format: 1, castle: "fort", cluster: "id", taken: new Date().toISOString(), ...about },
      snapshot: Buffer.of(),
      configuration: { spec: SPEC, files: new Map(), secrets: new Map([["volumes-key", key]]) },
    },
  );
}

export function command(line: string, variables = {}) {
  const env = { HOME: root, CASTLE_AGE_IDENTITY: identity, ...variables };
  return castle({ cwd: root, env, node: process.execPath, now: () => new Date() }, ...line.split(" "));
}

export async function succeed(line: string): Promise<string> {
  const { exit, stdout, stderr } = await command(line);
  expect({ exit: exit ?? 0, stderr }).toMatchObject({ exit: 0 });
  return stdout;
}
