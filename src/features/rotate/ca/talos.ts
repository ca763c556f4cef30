import { writeFileAtomic } from "../../../support/write-file.ts";
import type { Authority, CaRotation } from "../../../formats/secrets/ca-rotation.ts";
import { applyConfig, getVersion } from "../../../clients/talos/machine.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { issueAdmin, issuePhaseAdmin } from "../../../cluster/infrastructure/ca-rotation.ts";
import { localTalosconfig } from "../../../cluster/infrastructure/client-config.ts";
import { probePhase, readNodeConfig, waitUntilRotated, withNode } from "./nodes.ts";
import type { CaCluster } from "./phases.ts";

/**
 * Rotates the CA of the Talos API. No pod restarts. Talos itself renews the talosconfigs of its ServiceAccounts, such as
 * that of castle's exporter.
 * @param updateSchedule gives the scheduled backups a certificate from the CA in the secret store
 */
export function openTalosCluster(
  run: CastleRun,
  { old, next }: CaRotation,
  updateSchedule: () => Promise<void>,
): CaCluster {
  const { castle, infrastructure, home, signal, now } = run;
  const signWith = (issuer: Authority) => issueAdmin("talos", issuer, [next, old], now());
  return {
    // A worker gets its certificate, and the CAs that it accepts, from a control plane.
    roles: ["controlplane", "worker"],
    readConfig: async (node) => readNodeConfig(run, node, [await signWith(next), await signWith(old)]),
    changeNode: async (node, rotation, config) => {
      if (config !== undefined) {
        await withNode(run, node, await issuePhaseAdmin(rotation, now()), (client) =>
          applyConfig(client, config, { mode: "NO_REBOOT", signal }),
        );
      }
      await waitUntilRotated(run, "talos", () =>
        probePhase(rotation, { node, now: now() }, (credentials) =>
          withNode(run, node, credentials, (client) => getVersion(client, { signal })),
        ),
      );
    },
    moveClients: updateSchedule,
    finish: () => Promise.resolve(),
    saveLocally: async (talosconfig) =>
      writeFileAtomic(
        home.talosconfig,
        (await localTalosconfig(castle, infrastructure, talosconfig)).reveal(),
      ),
  };
}
