import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreUnreachableApi } from "../../support/errors/failure.ts";
import type { StepResult } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { poll } from "../../support/poll.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { readApplications } from "./flux/unready-apps.ts";
import { readIngressAddress } from "./status.ts";

/** Milliseconds for Flux to list the applications, or for a running load balancer to assign an address. */
const DISCOVERY_MS = 30_000;

/**
 * Waits until the user's own load balancer, which may be among the applications, has given the ingress its address.
 * Without applications no load balancer can appear, and the step ends incomplete.
 * @throws CastleError platform/stalled
 */
export function waitForExternalAddress(
  run: Pick<CastleRun, "castle" | "report" | "signal" | "timeout">,
  api: KubernetesApi,
): Promise<StepResult> {
  const { castle, report, signal, timeout } = run;
  const wanted = ingressAddress(castle);
  const discoveredAt = performance.now() + Math.min(DISCOVERY_MS, timeout / 2);
  let address: string | undefined;
  const check = async () => {
    address = await readIngressAddress(api, signal);
    if (address !== undefined) return address === (wanted ?? address) ? { detail: address } : undefined;
    if (performance.now() < discoveredAt || (await readApplications(run, api))?.length !== 0)
      return undefined;
    report({
      type: "warning",
      message:
        "The ingress has no address: loadBalancer.provider is external, and no load balancer has assigned one",
      hint: "add your load balancer to the applications in Git, then run castle up",
    });
    return { detail: "none yet", incomplete: true };
  };
  return poll(() => check().catch(ignoreUnreachableApi), {
    interval: 500,
    maxInterval: 5_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("platform/stalled", {
        message: `After ${timeout / 1000} s your load balancer has given the ingress ${address === undefined ? "no address" : `${address} instead of ${wanted}`}`,
        hint: "castle app list shows whether it is running; compare its pool with ingress.address and ingress.service, then run castle up",
      }),
  });
}
