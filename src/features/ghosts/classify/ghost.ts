import type { AssessedStep } from "../../../cluster/infrastructure/quorum/plan.ts";
import type { Step } from "../../../cluster/infrastructure/quorum/step.ts";
import type { Evidence } from "../documents.ts";

/** The classes of ghosts. G6 was last seen between etcd 3.5 and 3.6. */
export type GhostClass = "G1" | "G2" | "G3" | "G4" | "G5" | "G6" | "G7" | "G8";

/** An action that removes a ghost. */
export type Cure =
  /** Talos resolves it within `seconds`; castle only waits. */
  | { readonly kind: "wait"; readonly seconds: number }
  | { readonly kind: "remove-member"; readonly member: string }
  /** The node's etcd data (its EPHEMERAL partition) is wiped, and the node rejoins. */
  | { readonly kind: "wipe-etcd"; readonly node: string }
  /** The machine is recreated. */
  | { readonly kind: "reprovision"; readonly node: string }
  | { readonly kind: "delete-node"; readonly node: string }
  /** Discovery entries expire after 30 minutes unless they are renewed. */
  | { readonly kind: "expire"; readonly node: string }
  /** This cannot be repaired on the running cluster; the upgrade must not continue. */
  | { readonly kind: "block-upgrade"; readonly until: string };

export interface Ghost {
  readonly class: GhostClass;
  readonly title: string;
  /** The node's name, or the member's id if there is no name. */
  readonly subject: string;
  /** `joining` is normal until `ghostAt` seconds; after that, the same state counts as a ghost. */
  readonly state:
    | { readonly kind: "ghost" }
    | { readonly kind: "joining"; readonly seconds: number; readonly ghostAt: number };
  readonly evidence: readonly Evidence[];
  /** In execution order. */
  readonly cures: readonly Cure[];
}

/** A step that one member goes through. */
export type MemberStep = Extract<Step, { readonly member: string }>;

export interface AssessedMemberStep extends AssessedStep {
  readonly step: MemberStep;
}

/** A ghost with the effect of its cure on quorum. */
export interface AssessedGhost extends Ghost {
  /** One entry for each step of the cure that changes etcd membership. */
  readonly quorum: readonly AssessedMemberStep[];
  readonly curable: boolean;
}

/** A member may still join for `ghostAt` seconds. After that, it is a ghost and has to be removed. */
export function assessJoining(
  member: string,
  seconds: number,
  ghostAt: number,
): Pick<Ghost, "state" | "cures"> {
  if (seconds >= ghostAt) return { state: { kind: "ghost" }, cures: [{ kind: "remove-member", member }] };
  return { state: { kind: "joining", seconds, ghostAt }, cures: [{ kind: "wait", seconds: ghostAt }] };
}
