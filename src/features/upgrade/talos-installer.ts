import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { minorOf } from "../../spec/versions.ts";
import { poll } from "../../support/poll.ts";
import {
  ignoreLostAnswer,
  installSystem,
  isInstalling,
  pullSystem,
  reboot,
  rollBack,
  upgradeSystem,
} from "../../clients/talos/upgrade.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";

/**
 * Installs a Talos version on a node. Virtual machines install it themselves. For a container, the lab swaps the root
 * file system (`lab-installer.ts`).
 */
export interface TalosInstaller {
  /**
   * Downloads the system while the node is still in service.
   * @returns the system, with the name that its image has on the node
   */
  pull(node: CastleNode, system: InstalledSystem): Promise<InstalledSystem>;
  /** Installs the system alongside the running one, if that is possible without a restart. At most once in each boot. */
  install(node: CastleNode, system: InstalledSystem): Promise<void>;
  /** Starts restarting the drained node with it. */
  restart(node: CastleNode, system: InstalledSystem): Promise<void>;
  /** Waits for an installation that an earlier run has started. @param from the version that runs */
  waitUntilIdle(node: CastleNode, from: string): Promise<void>;
  /** Starts restarting the node with the system in its default slot. */
  reboot(node: CastleNode): Promise<void>;
  /**
   * Starts restarting the node with the system that it ran before the last upgrade.
   * @throws CastleError lifecycle/upgrade-order if there is none, talos/unreachable
   */
  rollBack(node: CastleNode): Promise<void>;
}

export interface InstalledSystem {
  /** The version that runs now. */
  readonly from: string;
  readonly image: string;
}

/** The first minor version with separate API calls for each part of an upgrade. */
const SPLIT_UPGRADE_MINOR = 13;

export function hasSplitUpgrade(from: string): boolean {
  return minorOf(from) >= SPLIT_UPGRADE_MINOR;
}

/** The running version, not the target, determines which API calls to use. */
export function createNodeInstaller(
  { signal, timeout }: Pick<CastleRun, "signal" | "timeout">,
  clients: Pick<NodeClients, "trusted">,
): TalosInstaller {
  return {
    pull: async (node, { from, image }) => ({
      from,
      image: hasSplitUpgrade(from) ? await pullSystem(await clients.trusted(node), image, { signal }) : image,
    }),
    install: async (node, system) => {
      if (hasSplitUpgrade(system.from))
        await installSystem(await clients.trusted(node), system.image, { signal });
    },
    restart: async (node, system) => {
      const client = await clients.trusted(node);
      if (hasSplitUpgrade(system.from)) await reboot(client, { signal }).catch(ignoreLostAnswer);
      else await upgradeSystem(client, system.image, { signal }).catch(ignoreLostAnswer);
    },
    waitUntilIdle: async (node, from) => {
      if (!hasSplitUpgrade(from)) return;
      const client = await clients.trusted(node);
      const onTimeout = () =>
        new CastleError("lifecycle/upgrade-failed", {
          message: `The installer of an earlier run is still running on ${node.name} after ${timeout / 1000} s`,
          hint: `castle talosctl -- -n ${node.address} dmesg shows its progress; then run the same command again`,
        });
      const isIdle = async () => ((await isInstalling(client, { signal })) ? undefined : true);
      await poll(isIdle, { interval: 1_000, timeout, signal, onTimeout });
    },
    reboot: async (node) => reboot(await clients.trusted(node), { signal }).catch(ignoreLostAnswer),
    rollBack: async (node) => {
      try {
        await rollBack(await clients.trusted(node), { signal });
      } catch (error) {
        if (!(error instanceof CastleError) || error.code !== "talos/call-failed") throw error;
        throw new CastleError("lifecycle/upgrade-order", {
          message: `${node.name} has no previous Talos version to roll back to: ${error.message}`,
          hint: "castle backup list shows what can be restored",
          cause: error,
        });
      }
    },
  };
}
