import type { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { OccupiedAddress } from "../infrastructure/occupied-addresses.ts";
import type { ChangedRecord } from "../platform/dns-records.ts";
import type { ChangePlan } from "./change-plan.ts";
import type { PlannedVote } from "../node/votes.ts";
import type { PlannedMachine } from "./documents.ts";

/** The plan of `replace`, `scale`, `shift`, `reset`, or `rebuild`. */
export interface NodeChangePlan extends ChangePlan {
  /** Lines of castle.yaml that are removed and added. */
  readonly edit: readonly string[];
  readonly machines: readonly PlannedMachine[];
  /** The steps that change the etcd voters, each assessed after the previous ones. */
  readonly votes: readonly PlannedVote[];
  /** New addresses at which another host responds. */
  readonly occupied: readonly OccupiedAddress[];
  /** DNS records that the user has to change afterward, because castle runs no name server there. */
  readonly records: readonly ChangedRecord[];
}

export const NO_CHANGES = { edit: [], votes: [], occupied: [], records: [] } as const;

export function planMachine(change: PlannedMachine["change"]): (node: CastleNode) => PlannedMachine {
  const ofPhysical = change === "deleted" || change === "made anew" ? "wiped" : change;
  return ({ name, address, metal }: CastleNode): PlannedMachine => ({
    name,
    address,
    change: metal ? ofPhysical : change,
  });
}

/** A dry run lists refusals and exits with 3. An address that cannot be used is an error of the request instead. */
export function isReported({ code }: CastleError): boolean {
  return code !== "lifecycle/quarantined" && code !== "lifecycle/address-changed";
}
