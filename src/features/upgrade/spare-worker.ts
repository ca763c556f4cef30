import { rm } from "node:fs/promises";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { countNodes } from "../../spec/edit/layout.ts";
import { isUntainted, listWorkloadNodes } from "../../spec/workload-nodes.ts";
import { editVersions } from "../../spec/edit/versions-edit.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { queryOwnershipWithRetry } from "../../clients/talos/node-ownership.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { type NodeClients, prepareOwnershipQuery } from "../../cluster/infrastructure/node-clients.ts";
import { findInterrupted, readLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { findAddedNodes } from "../nodes/scale.ts";
import { planScaleEdit, runForCastle, type SpecEdit, type SpecSource } from "../../cluster/node/spec-edit.ts";
import type { UpgradeStep } from "./path.ts";
import { type Versions, withVersions } from "../../spec/versions.ts";
import { runWithVersions } from "./versions-edit.ts";
import { turnStorageOff } from "../../spec/edit/spec-edit.ts";
import type { Effect } from "../../cluster/infrastructure/effects.ts";
import { readSpare, spareNoteFile, type SpareWorker } from "../../cluster/node/spare-note.ts";

/** castle.yaml and the cluster that it describes, with the oldest versions that run. */
export interface SpareContext {
  readonly run: CastleRun;
  readonly source: SpecSource;
  readonly running: Versions;
  /** Adds or removes nodes as `castle scale` does. */
  readonly scale: (run: CastleRun, edit: SpecEdit) => Promise<unknown>;
}

/** What castle.yaml describes after the change. */
type ChangedCastle = Pick<SpareContext, "run" | "source">;

/** The first pool that accepts regular pods and needs no host device, which only one machine can have. */
function chooseSparePool({ castle }: CastleRun): string {
  const model = listWorkloadNodes(castle).find(
    ({ role, metal, pci, usb }) => role === "worker" && metal === undefined && pci.length + usb.length === 0,
  );
  return model?.pool ?? "workers";
}

/** Whether there will be a spare worker that accepts pods without tolerations. */
export function makesRoom(
  run: CastleRun,
  { surge = false, surgePool }: { readonly surge?: boolean; readonly surgePool?: string | undefined },
): boolean {
  const pool = surgePool ?? (surge ? chooseSparePool(run) : undefined);
  return pool !== undefined && run.castle.nodes.every((node) => node.pool !== pool || isUntainted(node));
}

/** The edit for one more worker, and that worker. Changes nothing. @throws CastleError lifecycle/no-room */
export async function planSpare(
  run: CastleRun,
  source: SpecSource,
  pool = chooseSparePool(run),
): Promise<{ readonly edit: SpecEdit; readonly node: CastleNode }> {
  if (pool === "controlPlanes") {
    throw new CastleError("command/usage", {
      message: "A spare node cannot be a control plane",
      hint: "castle upgrade --surge adds a worker",
    });
  }
  const members = run.castle.nodes.filter((node) => node.pool === pool);
  if (run.castle.hypervisor.kind === "none" || (members.length > 0 && members.every(({ metal }) => metal))) {
    throw new CastleError("infra/unmanaged-machine", {
      message: `castle cannot create a spare worker in ${pool}, because it cannot create physical machines`,
      hint: "upgrade without --surge, or name a pool of virtual machines with --surge-pool",
    });
  }
  const edit = await planScaleEdit(run, source, { counts: { [pool]: countNodes(run.castle, pool) + 1 } });
  const [node] = findAddedNodes(run, edit);
  if (node === undefined) throw new Error("expected a new worker after scaling up");
  if (node.storage === undefined) return { edit, node };
  // A volume that is created on the spare would keep it from being removed.
  return { edit: { ...edit, ...turnStorageOff(edit, source.file, node.name) }, node };
}

/**
 * Adds a worker for the pods of drained nodes, if there is none yet. It is temporarily listed in castle.yaml, so that
 * every command sees it.
 */
export async function addSpare(
  context: SpareContext,
  steps: readonly Pick<UpgradeStep, "product">[],
  pool?: string,
): Promise<ChangedCastle> {
  const { run, source } = context;
  if ((await readSpare(run.home)) !== undefined) return { run, source };
  if (!steps.some(({ product }) => product === "talos")) {
    const reason = "a Kubernetes-only upgrade does not drain nodes";
    run.report({ type: "skipped", id: "spare", title: "Spare worker", reason });
    return { run, source };
  }
  const { edit, node } = await planSpare(run, source, pool);
  return runStep(run.report, { id: "spare", title: `${node.name}: spare worker added` }, async () => {
    const note: SpareWorker = { name: node.name, before: edit.before, after: edit.text };
    await writeFileAtomic(spareNoteFile(run.home), JSON.stringify(note));
    return { ...(await applyEdit(context, edit)), detail: node.address };
  });
}

/** Removes the spare worker, if any, and restores the original castle.yaml except for the versions. */
export async function removeSpare(context: SpareContext): Promise<ChangedCastle> {
  const { run, source } = context;
  const spare = await readSpare(run.home);
  if (spare === undefined) return { run, source };
  let changed: ChangedCastle = { run, source };
  const pool = findPool(run, spare);
  const last = run.castle.nodes.findLast((node) => node.pool === pool);
  if (last !== undefined && last.name !== spare.name) {
    // A pool shrinks from its end.
    const message = `${spare.name}, the spare worker, remains as a regular node because ${last.name} was added after it`;
    run.report({ type: "warning", message });
  } else if (pool !== undefined) {
    const step = { id: "spare-away", title: `${spare.name}: spare worker removed` };
    changed = await runStep(run.report, step, async () => {
      const edit =
        restoreSpec(context, spare) ??
        (await planScaleEdit(run, source, { counts: { [pool]: countNodes(run.castle, pool) - 1 } }));
      return { ...(await applyEdit(context, edit)), detail: "castle.yaml restored" };
    });
  }
  await rm(spareNoteFile(run.home), { force: true });
  return changed;
}

/** Warns after a failure: the next upgrade removes the spare, but there may not be a next upgrade. */
export async function warnOfSpare(run: CastleRun): Promise<void> {
  const spare = await readSpare(run.home);
  const pool = spare && findPool(run, spare);
  if (spare === undefined || pool === undefined) return;
  run.report({
    type: "warning",
    message: `${spare.name}, the spare worker, remains until an upgrade completes`,
    hint: `castle upgrade; or, without an upgrade: castle scale --pool ${pool}=${countNodes(run.castle, pool) - 1}`,
  });
}

/** Uses the running versions: castle.yaml may already specify newer ones, with which no node could join. */
async function applyEdit(
  { run, source, running, scale }: SpareContext,
  edit: SpecEdit,
): Promise<ChangedCastle> {
  await scale(runWithVersions(run, running), { ...edit, castle: withVersions(edit.castle, running) });
  return { run: runForCastle(run, edit), source: { ...source, text: edit.text } };
}

/** Undefined: the user has edited castle.yaml since. */
function restoreSpec({ run, source }: SpareContext, { before, after }: SpareWorker): SpecEdit | undefined {
  const { talos, kubernetes } = run.castle;
  const versions = { talos: talos.version, kubernetes: kubernetes.version };
  if (editVersions(after, source.file, versions, run.castle.files).text !== source.text) return undefined;
  return {
    ...editVersions(before, source.file, versions, run.castle.files),
    path: source.path,
    before: source.text,
  };
}

/** Milliseconds for a spare worker to respond before it counts as partially added. */
const ANSWER_TIMEOUT_MS = 6_000;

/** A spare worker that an interruption has left partially added or partially removed. */
export async function findPartialSpare(
  { castle, home, signal }: CastleRun,
  clients: NodeClients,
): Promise<CastleNode | undefined> {
  const spare = await readSpare(home);
  const node = castle.nodes.find(({ name }) => name === spare?.name);
  if (node === undefined || isRemoval(findInterrupted(await readLedger(home), castle), node.name))
    return node;
  const query = await prepareOwnershipQuery(clients, node, signal);
  return (await queryOwnershipWithRetry(query, ANSWER_TIMEOUT_MS)).kind === "ours" ? undefined : node;
}

/** The effects of `removeSpare`. @param nodes of castle.yaml, with the spare */
export function listSpareRemoval(nodes: readonly CastleNode[], name: string | undefined): readonly Effect[] {
  const spare = nodes.find((node) => node.name === name);
  if (spare === undefined || spare !== nodes.findLast(({ pool }) => pool === spare.pool)) return [];
  return [
    { kind: "drain", node: spare.name },
    { kind: "delete-machine", node: spare.name, temporary: true },
  ];
}

/**
 * Removes a partial spare worker, with which no upgrade can work.
 * @param readRunning the oldest versions that the nodes of a cluster run
 */
export async function settleSpare(
  { run, source, scale }: Omit<SpareContext, "running">,
  clients: NodeClients,
  readRunning: (run: CastleRun) => Promise<Versions>,
): Promise<ChangedCastle> {
  const { castle } = run;
  const node = await findPartialSpare(run, clients);
  if (node === undefined) return { run, source };
  const others = castle.nodes.filter((other) => other !== node);
  const running = await readRunning({ ...run, castle: { ...castle, nodes: others } });
  return removeSpare({ run, source, scale, running });
}

/** Whether an unfinished operation is the removal of this worker. */
export function isRemoval(
  unfinished: { readonly verb: string; readonly leaving?: readonly string[] } | undefined,
  name: string | undefined,
): boolean {
  return name !== undefined && unfinished?.verb === "scale" && unfinished.leaving?.includes(name) === true;
}

function findPool({ castle }: CastleRun, spare: SpareWorker): string | undefined {
  return castle.nodes.find(({ name }) => name === spare.name)?.pool;
}
