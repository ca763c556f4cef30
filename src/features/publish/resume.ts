import { CastleError } from "../../support/errors/castle-error.ts";
import type { Delivery } from "./delivery/delivery.ts";
import { proveRelease } from "./delivery/prove-rollout.ts";
import { createReceipt } from "./delivery/receipt.ts";
import { DeliveryRun, GITOPS_STEP } from "./delivery/run.ts";
import { readReleaseHistory } from "./history.ts";
import type { Receipt } from "./documents.ts";

/**
 * Verifies that the cluster serves the release that the manifests name. Changes nothing.
 * @throws CastleError as a publication does from its rollout on
 */
export async function proveCurrentRelease(delivery: Delivery): Promise<Receipt> {
  const run = new DeliveryRun(delivery, "the current release");
  const { release, committed } = await run.phase(GITOPS_STEP, async () => {
    const { tip, live, releases } = await readReleaseHistory(delivery);
    const { tag, digest, commit } = live;
    if (digest === undefined || tip.commit === undefined) {
      throw new CastleError("publish/unknown-release", {
        message: `The manifests do not pin a release of ${delivery.site.name} by digest, so there is nothing to verify`,
        hint: "castle publish",
      });
    }
    const past = releases.find((one) => one.tag === tag);
    const name = { commit: past?.commit ?? commit ?? "", tag: tag ?? "", digest };
    const place = { commit: tip.commit, pushed: false, file: live.place.file, place: live.place };
    return { release: name, committed: place, detail: name.tag };
  });
  run.progress.committed = committed.commit;
  if (delivery.cluster === undefined) {
    const message = "There is no kubeconfig, so the release cannot be checked";
    const hint = "set KUBECONFIG, or run the command on the machine that manages the cluster";
    throw run.failed(new CastleError("publish/unverified", { message, hint }), "rollout");
  }
  const proof = await proveRelease(delivery, run, { release, committed });
  return createReceipt(delivery, run, { action: "resume", release, committed, proof });
}
