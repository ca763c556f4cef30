import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { withClientCertificate } from "../../../clients/kubernetes/kubeconfig.ts";
import { requireSecret } from "../../../clients/secrets/require-secret.ts";
import { formerName } from "../../../formats/secrets/names.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { Secret } from "../../../support/secret.ts";
import {
  type AuthorityName,
  type CaRotation,
  formatCaRotation,
  type Phase,
  PHASES,
} from "../../../formats/secrets/ca-rotation.ts";
import { readAuthority, replaceAuthority } from "../../../clients/talos/authorities.ts";
import { type Credentials, replaceCredentials } from "../../../clients/talos/talosconfig.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import {
  applyPhase,
  findPhaseIndex,
  isInPhase,
  issueAdmin,
  issuePhaseAdmin,
} from "../../../cluster/infrastructure/ca-rotation.ts";
import { saveDurably } from "../progress.ts";

/** What differs between the Talos CA and the Kubernetes CA. */
export interface CaCluster {
  /** The order in which the nodes get each phase. */
  readonly roles: readonly CastleNode["role"][];
  readConfig(node: CastleNode): Promise<string>;
  /** Waits until the node works with the phase's CAs. @param config undefined: it has them already */
  changeNode(node: CastleNode, rotation: CaRotation, config: Secret | undefined): Promise<void>;
  /** Moves the CA's other clients to the new one, while the old one is still accepted. */
  moveClients(rotation: CaRotation): Promise<void>;
  /** Called when no node trusts the old CA. */
  finish(rotation: CaRotation): Promise<void>;
  /** Receives the administrator's credential whenever the store has a new one. */
  saveLocally(credential: Secret): Promise<void>;
}

type PhaseRun = Pick<CastleRun, "castle" | "store" | "report" | "now">;

export const CREDENTIAL_NAMES = { talos: "talosconfig", kubernetes: "kubeconfig" } as const;

const TITLES: Readonly<Record<Phase, string>> = {
  trust: "All nodes trust the new CA",
  issue: "All nodes use the new CA",
  drop: "All nodes refuse the old CA",
};

/**
 * The procedure of `talosctl rotate-ca`. Each phase is saved before the first node gets it, with a credential that
 * works before and after it.
 * If a node is lost halfway, the others complete the current phase, in which it can be replaced.
 * @throws CastleError talos/secrets-outdated, talos/unreachable
 */
export async function runPhases(run: PhaseRun, cluster: CaCluster, recorded: CaRotation): Promise<void> {
  const { configs, failures } = await readConfigs(run, (node) => cluster.readConfig(node));
  // Another computer may have got further than this one's copy of the secrets says.
  const reached = [...configs.values()].map((config) => findPhaseIndex(config, recorded));
  for (const phase of PHASES.slice(Math.max(...reached, PHASES.indexOf(recorded.phase)))) {
    const rotation = { ...recorded, phase };
    // Separate writes, because a remote store writes one secret at a time, in its own order.
    await saveDurably(run.store, { "ca-rotation": formatCaRotation(rotation) });
    await saveAdmin(run, cluster, rotation.name, await issuePhaseAdmin(rotation, run.now()));
    await runStep(run.report, { id: `ca-${phase}`, title: TITLES[phase] }, async () => {
      await changeNodes(run, cluster, rotation, [...configs.keys()]);
      if (failures[0] !== undefined) throw failures[0];
    });
    if (phase !== "trust") await replaceBundle(run, rotation);
    if (phase === "issue") await cluster.moveClients(rotation);
  }
  await cluster.finish({ ...recorded, phase: "drop" });
  await finishInStore(run, recorded, cluster);
}

/** Leaves only the new CA in use. @param cluster undefined: it has been deleted, and its local credentials with it */
export async function finishInStore(run: PhaseRun, rotation: CaRotation, cluster?: CaCluster): Promise<void> {
  const { name, next } = rotation;
  await replaceBundle(run, rotation);
  await saveAdmin(run, cluster, name, await issueAdmin(name, next, [next], run.now()));
  await saveDurably(run.store, { "ca-rotation": formatCaRotation(undefined) });
}

/** The configurations of the nodes that respond, and for each of the others an error that says what to do. */
export async function readConfigs(
  { castle }: Pick<CastleRun, "castle">,
  read: (node: CastleNode) => Promise<string>,
): Promise<{ readonly configs: ReadonlyMap<CastleNode, string>; readonly failures: readonly CastleError[] }> {
  const results = await Promise.all(
    castle.nodes.map(
      async (node) =>
        [node, await read(node).catch((error: unknown) => explainUnreachable(error, node))] as const,
    ),
  );
  return {
    configs: new Map(
      results.flatMap(([node, result]) => (typeof result === "string" ? [[node, result]] : [])),
    ),
    failures: results.flatMap(([, result]) => (typeof result === "string" ? [] : [result])),
  };
}

function explainUnreachable(error: unknown, node: CastleNode): CastleError {
  if (!isFailure(error)) throw error;
  if (error.code !== "talos/unreachable") return error;
  return new CastleError(error.code, {
    message: `A rotation needs every node, but ${error.message}`,
    hint: `castle start switches it on; if it is lost, castle replace ${node.name} recreates it with an empty system disk`,
    cause: error,
    details: error.details,
  });
}

async function replaceBundle(run: PhaseRun, { name, next }: CaRotation): Promise<void> {
  const bundle = await requireSecret(run, "talos-secrets");
  if (readAuthority(bundle, name).certificate === next.certificate) return;
  await saveDurably(run.store, {
    [formerName(bundle)]: bundle,
    "talos-secrets": replaceAuthority(bundle, name, next),
  });
}

async function saveAdmin(
  run: PhaseRun,
  cluster: CaCluster | undefined,
  name: AuthorityName,
  credentials: Credentials,
): Promise<void> {
  const saved = await requireSecret(run, CREDENTIAL_NAMES[name]);
  const credential = replaceAdmin(saved, name, credentials);
  await saveDurably(run.store, { [CREDENTIAL_NAMES[name]]: credential });
  await cluster?.saveLocally(credential);
}

/** @param saved a talosconfig or kubeconfig */
export function replaceAdmin(saved: Secret, name: AuthorityName, credentials: Credentials): Secret {
  return name === "talos"
    ? replaceCredentials(saved, credentials)
    : withClientCertificate(saved, "admin", credentials);
}

/**
 * Changes one node of a role, and then the others together. The first control plane serves the Kubernetes API while the
 * others restart theirs, and their kubelets are not left with certificates that it has begun to refuse.
 */
async function changeNodes(
  { report }: PhaseRun,
  cluster: CaCluster,
  rotation: CaRotation,
  responding: readonly CastleNode[],
): Promise<void> {
  const change = async (node: CastleNode) => {
    const active = await cluster.readConfig(node);
    const isDue = !isInPhase(active, rotation);
    await cluster.changeNode(node, rotation, isDue ? applyPhase(active, rotation) : undefined);
  };
  for (const role of cluster.roles) {
    const nodes = responding.filter((node) => node.role === role);
    for (const batch of [nodes.slice(0, 1), nodes.slice(1)].filter(({ length }) => length > 0)) {
      report({
        type: "progress",
        id: `ca-${rotation.phase}`,
        message: batch.map(({ name }) => name).join(", "),
      });
      const results = await Promise.allSettled(batch.map(change));
      for (const result of results) if (result.status === "rejected") throw result.reason;
    }
  }
}
