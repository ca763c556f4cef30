import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { Castle } from "../../spec/castle.ts";
import { applicationRules, diagnoseAmong } from "./diagnose.ts";
import { type NamespaceScope, readNamespace } from "./examine/objects.ts";
import { readPodDetails } from "./examine/pod-details.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";

interface NamespaceQuestion extends NamespaceScope {
  readonly castle: Castle;
  readonly signal: AbortSignal;
}

/**
 * Runs the doctor's rules on the workloads, claims and Flux objects of one namespace.
 * @throws CastleError kubernetes/unreachable, kubernetes/refused, command/interrupted
 */
export async function diagnoseNamespace(
  api: Pick<KubernetesApi, "call">,
  { castle, signal, ...scope }: NamespaceQuestion,
): Promise<readonly RuleFinding[]> {
  const at = new Date();
  const { objects, unread } = await readNamespace(api, scope, signal);
  const input = { manifests: objects, others: [], unread, castle, at };
  return diagnoseAmong(applicationRules, { ...input, details: await readPodDetails(api, input, signal) });
}
