import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { applyPhase, issuePhaseAdmin } from "../../../cluster/infrastructure/ca-rotation.ts";
import type { CaRotation } from "../../../formats/secrets/ca-rotation.ts";
import { APID_PORT } from "../../../cluster/infrastructure/client-config.ts";
import { listMachines } from "../../../cluster/infrastructure/machines.ts";
import { requireSecret } from "../../../clients/secrets/require-secret.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { applyConfig } from "../../../clients/talos/machine.ts";
import { queryMaintenance } from "../../../clients/talos/node-ownership.ts";
import { readCredentials } from "../../../clients/talos/talosconfig.ts";
import { readNodeConfig, withNode } from "./nodes.ts";
import { finishInStore } from "./phases.ts";
import { isFailure } from "../../../support/errors/failure.ts";

const RESPONSE_TIMEOUT_MS = 3_000;

/**
 * After `castle down` or `castle reset`, the workers that may still have a configuration, such as physical ones.
 * @returns undefined if a control plane may still have one
 */
export async function findRemainingWorkers(run: CastleRun): Promise<readonly CastleNode[] | undefined> {
  const { castle, infrastructure, signal } = run;
  const states = await Promise.all(
    castle.nodes.map(async (node) => {
      const endpoint = await infrastructure.reach(node.address, APID_PORT);
      const { kind } = await queryMaintenance(
        { endpoint, name: node.name },
        { signal, deadline: RESPONSE_TIMEOUT_MS },
      );
      return { node, kind };
    }),
  );
  if (states.some(({ node, kind }) => node.role === "controlplane" && kind === "stranger")) return undefined;
  const machines = states.some(({ kind }) => kind === "silent") ? await listMachines(run) : [];
  const exists = (node: CastleNode) =>
    node.metal !== undefined || machines.some(({ name, vmid }) => name === node.name || vmid === node.vmid);
  const remaining = states.flatMap(({ node, kind }) =>
    kind === "stranger" || (kind === "silent" && exists(node)) ? node : [],
  );
  return remaining.every(({ role }) => role === "worker") ? remaining : undefined;
}

/** Without a control plane, no connection has to survive, so the phases are skipped. */
export async function finishWithoutCluster(
  run: CastleRun,
  rotation: CaRotation,
  workers: readonly CastleNode[],
): Promise<void> {
  const { report, signal } = run;
  const talos =
    rotation.name === "talos"
      ? await issuePhaseAdmin(rotation, run.now())
      : readCredentials(await requireSecret(run, "talosconfig"));
  for (const node of workers) {
    try {
      const config = applyPhase(await readNodeConfig(run, node, [talos]), { ...rotation, phase: "drop" });
      await withNode(run, node, talos, (client) =>
        applyConfig(client, config, { mode: "NO_REBOOT", signal }),
      );
    } catch (error) {
      // A worker that has restarted serves no Talos API until a control plane signs its certificate.
      if (!isFailure(error)) throw error;
      report({
        type: "warning",
        message: `${node.name} did not get the new CA: ${error.message}`,
        hint: "if it does not join after castle up, boot it into Talos' maintenance mode",
      });
    }
  }
  await finishInStore(run, rotation);
}
