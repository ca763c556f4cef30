import type { Delivery, ReleaseName } from "./delivery.ts";
import type { Proof } from "./prove-rollout.ts";
import type { PushSummary } from "./registry-push.ts";
import type { DeliveryRun } from "./run.ts";
import type { Receipt } from "../documents.ts";

interface RunOutcome {
  readonly action: Receipt["action"];
  readonly release: ReleaseName;
  readonly committed: Receipt["manifests"];
  /** Undefined without a cluster. */
  readonly proof: Proof | undefined;
  readonly pushed?: PushSummary | undefined;
  readonly warnings?: readonly string[];
}

/** The receipt of a finished run. */
export function createReceipt(
  { site }: Delivery,
  run: DeliveryRun,
  { action, release, committed, proof, pushed, warnings = [] }: RunOutcome,
): Receipt {
  return {
    site: site.name,
    action,
    outcome: proof === undefined ? "committed" : "live",
    image: site.image,
    commit: release.commit,
    tag: release.tag,
    digest: release.digest,
    registry: pushed === undefined ? undefined : withoutWarnings(pushed),
    manifests: committed,
    pods: proof?.pods ?? [],
    public: proof?.public,
    warnings: [...warnings, ...(pushed?.warnings ?? [])],
    milliseconds: run.milliseconds,
    phases: run.times,
  };
}

function withoutWarnings({ warnings: _warnings, ...registry }: PushSummary): Receipt["registry"] {
  return registry;
}
