import { type CastleContext, labFoldersFor } from "../../cluster/context/context.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { machineNames } from "../../lab/machine/names.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { describeConsole } from "../../cluster/infrastructure/console-hint.ts";
import { type NodeClients, prepareOwnershipQuery } from "../../cluster/infrastructure/node-clients.ts";
import { PowerControl } from "../../cluster/infrastructure/power-control.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { exists } from "../../support/exists.ts";
import { tryPoll } from "../../support/poll.ts";
import { queryOwnership } from "../../clients/talos/node-ownership.ts";
import { runsServices } from "../../clients/talos/stage.ts";
import type { Wipes } from "./wipe-partition.ts";

export interface SurveyedNode {
  readonly node: CastleNode;
  /** empty: it has no configuration. missing: it has no machine. */
  readonly state: "configured" | "empty" | "missing" | "off" | "unreachable";
  /** castle can switch its machine on and off. */
  readonly hasSwitch: boolean;
  /** Why it is unreachable. */
  readonly reason?: string;
}

export interface RestoreTargets {
  readonly nodes: readonly SurveyedNode[];
  readonly wipes: Wipes;
}

/** Milliseconds. A worker that has booted without etcd may not get the certificate for its API until the restore. */
const BOOT_TIMEOUT_MS = { controlplane: Infinity, worker: 60_000 };
const PLAN_TIMEOUT_MS = { controlplane: 60_000, worker: 10_000 };

/**
 * Finds the state of every node, and waits for those that are booting.
 * @param starts powers on the machines that are off; otherwise nothing changes
 * @throws CastleError lifecycle/foreign-node
 */
export function surveyNodes(
  run: CastleRun,
  clients: NodeClients,
  { starts = false } = {},
): Promise<readonly SurveyedNode[]> {
  const { castle, signal } = run;
  const power = new PowerControl(run);
  const survey = async (node: CastleNode): Promise<SurveyedNode> => {
    const hasSwitch = (await run.infrastructure.provider(node)).power !== undefined;
    const query = await prepareOwnershipQuery(clients, node, signal);
    let reason = "it is shutting down";
    const check = async () => {
      const machine = await power.state(node);
      if (machine === "missing") return "missing";
      if (machine === "stopped" && !starts) return "off";
      if (machine === "stopped") await power.on(node);
      const found = await queryOwnership(query);
      if (found.kind === "stranger") throw foreignNodeError(node);
      if (found.kind === "new") return "empty";
      // An interrupted restore may have left it on its way down.
      if (found.kind === "ours") return runsServices(found.stage) ? "configured" : undefined;
      reason = found.reason;
      const isHostOffline = hasSwitch && machine === "unknown";
      return isHostOffline ? "unreachable" : undefined;
    };
    const timeout = Math.min(run.timeout, (starts ? BOOT_TIMEOUT_MS : PLAN_TIMEOUT_MS)[node.role]);
    const state = await tryPoll(check, { interval: 250, timeout, signal });
    return { node, state: state ?? "unreachable", hasSwitch, reason };
  };
  return Promise.all(castle.nodes.map(survey));
}

/** The same for a lab that is not running, from the machines that it has kept. */
export function surveyStoppedLab(context: CastleContext): Promise<readonly SurveyedNode[]> {
  const { castle } = context;
  const folders = labFoldersFor(context, getLab(castle)?.lab ?? castle.name);
  return Promise.all(
    castle.nodes.map(async (node) => {
      const isKept = await exists(machineNames(folders, node.vmid).home);
      return { node, state: isKept ? "off" : "missing", hasSwitch: true };
    }),
  );
}

/** A control plane that kept its etcd would come back as a second cluster. */
export function refuseUnreachable(
  { castle }: Pick<CastleRun, "castle">,
  nodes: readonly SurveyedNode[],
): readonly CastleError[] {
  return nodes
    .filter(({ node, state }) => state === "unreachable" && node.role === "controlplane")
    .map(({ node, hasSwitch, reason }) => {
      const remedy = hasSwitch
        ? "delete its VM in Proxmox, and the restore creates an empty one"
        : "remove it from castle.yaml";
      return new CastleError("talos/unreachable", {
        message: `${node.name} (${node.address}) does not respond, so its etcd cannot be replaced: ${reason}`,
        hint: `${describeConsole(castle, node)}; restart the machine, and run the same command again; if it is beyond repair, ${remedy}`,
        details: { node: node.name, address: node.address },
      });
    });
}

export function selectByState(
  nodes: readonly SurveyedNode[],
  ...states: readonly SurveyedNode["state"][]
): readonly CastleNode[] {
  return nodes.filter(({ state }) => states.includes(state)).map(({ node }) => node);
}

function foreignNodeError({ name, address }: CastleNode): CastleError {
  return new CastleError("lifecycle/foreign-node", {
    message: `${name} (${address}) was configured with secrets that neither the secret store nor the backup has`,
    hint: "check that no other machine has this address, and pull the secret store's file after castle rotate talos-ca",
    details: { node: name, address },
  });
}
