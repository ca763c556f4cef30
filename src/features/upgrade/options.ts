import type { ChangeRun } from "../../cluster/change/change.ts";
import type { Versions } from "../../spec/versions.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import type { SpecSource } from "../../cluster/node/spec-edit.ts";
import type { BuildSystem } from "./lab-installer.ts";
import type { NodeImages } from "./rendered-images.ts";
import type { SpareContext } from "./spare-worker.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

export interface UpgradeOptions {
  readonly wanted: Partial<Versions>;
  /** The id of the last step to take; undefined: all. */
  readonly until?: string | undefined;
  /** Add a worker for as long as nodes are drained. */
  readonly surge?: boolean;
  /** The same, in this pool. */
  readonly surgePool?: string | undefined;
  readonly source: SpecSource;
  readonly tools: UpgradeTools;
}

export interface BackupTools {
  /** Takes a backup with the versions of `run.castle`. Called before anything is changed. */
  readonly take: (run: ChangeRun) => Promise<{ detail: string }>;
  /** Why that backup is not verified; undefined: it is. */
  readonly explainUnverified: () => Promise<string | undefined>;
  /** Verifies that backup as far as this machine can. @throws CastleError lifecycle/upgrade-blocked if it differs */
  readonly verify: (run: ChangeRun) => Promise<{ detail: string }>;
}

/** What an upgrade needs besides the cluster itself. */
export interface UpgradeTools {
  /** Undefined: the cluster is deleted afterward, and needs none. */
  readonly backups: BackupTools | undefined;
  readonly findFailingChecks: (run: ChangeRun, clients: NodeClients) => Promise<readonly CheckResult[]>;
  readonly renderImages: (run: ChangeRun, kubernetes: string) => Promise<NodeImages>;
  readonly renderInstallers: (run: ChangeRun, talos: string) => Promise<ReadonlyMap<string, string>>;
  /** Registers the extensions from castle.yaml with the Image Factory, which builds only registered schematics. */
  readonly registerExtensions: (run: ChangeRun) => Promise<void>;
  /** Gives the hypervisor the Talos image of the run's cluster, for new machines. */
  readonly updateImage: (run: ChangeRun) => Promise<unknown>;
  /** Recreates a node's machine like `castle replace`, with the versions of `run.castle`. */
  readonly replaceNode: (run: ChangeRun, node: CastleNode) => Promise<unknown>;
  /** Adds or removes the guest agent's device with a drained restart, as `castle up` does. */
  readonly syncGuestAgent: (
    run: ChangeRun,
    clients: NodeClients,
    node: CastleNode,
    force?: boolean,
  ) => Promise<void>;
  /** Adds or removes nodes, as `castle scale` does. */
  readonly scale: SpareContext["scale"];
  /** Only for a lab. */
  readonly buildSystem: BuildSystem;
}
