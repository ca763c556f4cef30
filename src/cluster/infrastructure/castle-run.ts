import type { Report } from "../../support/journal/step.ts";
import type { MachineRun } from "../../clients/machines/provider.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Effect } from "./effects.ts";
import type { CastleHome } from "../../formats/home/paths.ts";
import type { Infrastructure } from "./infrastructure.ts";
import type { Talosctl } from "../../clients/talos/talosctl.ts";

/** What every operation on a cluster needs. Code that needs more extends it in its own folder, as `PlatformRun` does. */
export interface CastleRun {
  readonly castle: Castle;
  readonly home: CastleHome;
  readonly infrastructure: Infrastructure;
  readonly store: SecretStore;
  readonly programs: MachineRun["programs"] & {
    /** The talosctl that generates secrets and configurations. */
    readonly talosctl: Talosctl["path"];
  };
  /** The command, for messages. */
  readonly verb?: string;
  /** The effects that were checked and agreed to. Undefined: a temporary cluster, which has nothing to lose. */
  readonly effects?: readonly Effect[];
  /** For the questions that come up while it runs. */
  readonly confirm?: Confirm;
  readonly report: Report;
  /**
   * Milliseconds that one wait for the cluster may take: for a machine to boot and answer, for etcd to have its voters,
   * for all nodes to be Ready.
   */
  readonly timeout: number;
  readonly now: () => Date;
  readonly signal: AbortSignal;
}

/** Shows a change that completes "This will …", and returns whether the user agrees. Undefined: nobody can. */
export type Confirm = ((what: string) => Promise<boolean>) | undefined;
