import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../errors/castle-error.ts";
import type { KubernetesApi } from "../kubernetes/api.ts";
import { applyObjects } from "../kubernetes/apply.ts";
import { CLUSTER_WIDE, defineKind, listPath } from "../kubernetes/model/kind.ts";
import { Pods } from "../kubernetes/model/pod.ts";
import { list, remove } from "../kubernetes/model/read.ts";
import { interruptible } from "../support/interruptible.ts";
import { poll } from "../support/poll.ts";
import { sha256 } from "../support/sha256.ts";
import { wakeControllers } from "./consumers.ts";
import { type Claim, STORAGE_NAMESPACE, formatClaim, parseClaim } from "./layout.ts";

/**
 * An admission policy that refuses new pods for a claim. Unlike scaling to zero, it holds against Flux, operators and
 * CronJobs, and changes nothing that would have to be remembered.
 */
export interface Hold {
  readonly claim: Claim;
  /** The command that placed it, and that continues after an interruption. */
  readonly command: string;
  /** The volume may lack its data, so the hold stays until that has been checked or restored. */
  readonly isRecovery?: boolean;
}

const API_VERSION = "admissionregistration.k8s.io/v1";
const Policies = defineKind(API_VERSION, "ValidatingAdmissionPolicy", {}, CLUSTER_WIDE);
const Bindings = defineKind(API_VERSION, "ValidatingAdmissionPolicyBinding", {}, CLUSTER_WIDE);
const LABEL = "castle.dev/hold";
const CLAIM = "castle.dev/claim";
const COMMAND = "castle.dev/command";
/** Each API server loads changed policies once a second, and only one of them is probed. */
const PROPAGATION_MS = 1_200;
const EFFECT_TIMEOUT_MS = 30_000;

export async function listHolds(api: KubernetesApi, signal: AbortSignal): Promise<readonly Hold[]> {
  const policies = await list(api, Policies, { labelSelector: LABEL, signal });
  return policies.flatMap(({ metadata: { annotations } }) => {
    const claim = parseClaim(annotations[CLAIM] ?? "");
    return claim === undefined ? [] : [{ claim, command: annotations[COMMAND] ?? "" }];
  });
}

export async function placeHolds(
  api: KubernetesApi,
  holds: readonly Hold[],
  signal: AbortSignal,
): Promise<void> {
  await applyObjects(api, holds.flatMap(buildHold), { force: true, signal });
  await waitForEffect(api, holds, true, signal);
}

/** This is safe wherever an operation stopped: a pod gets a complete folder, or waits for one. */
export async function releaseHolds(
  api: KubernetesApi,
  holds: readonly Hold[],
  signal: AbortSignal,
): Promise<void> {
  if (holds.length === 0) return;
  for (const { claim } of holds) await remove(api, Bindings, { name: holdName(claim), signal });
  await waitForEffect(api, holds, false, signal);
  for (const { claim } of holds) {
    await wakeControllers(api, claim, signal);
    await remove(api, Policies, { name: holdName(claim), signal });
  }
}

function holdName(claim: Claim): string {
  return `castle-hold-${sha256(formatClaim(claim)).slice(0, 16)}`;
}

function buildHold({ claim, command }: Hold) {
  const name = holdName(claim);
  const metadata = {
    name,
    labels: { [LABEL]: "true" },
    annotations: { [CLAIM]: formatClaim(claim), [COMMAND]: command },
  };
  const usesClaim = `request.namespace == ${JSON.stringify(claim.namespace)} && has(object.spec.volumes) && object.spec.volumes.exists(v, has(v.persistentVolumeClaim) && v.persistentVolumeClaim.claimName == ${JSON.stringify(claim.name)})`;
  const namespaces = {
    key: "kubernetes.io/metadata.name",
    operator: "In",
    values: [claim.namespace, STORAGE_NAMESPACE],
  };
  return [
    {
      apiVersion: API_VERSION,
      kind: "ValidatingAdmissionPolicy",
      metadata,
      spec: {
        matchConstraints: {
          namespaceSelector: { matchExpressions: [namespaces] },
          resourceRules: [
            { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] },
          ],
        },
        validations: [
          {
            expression: `object.metadata.name != "${name}" && !(${usesClaim})`,
            message: `castle is working on the volume ${formatClaim(claim)}. If it was interrupted, run: ${command}`,
            reason: "Forbidden",
          },
        ],
      },
    },
    {
      apiVersion: API_VERSION,
      kind: "ValidatingAdmissionPolicyBinding",
      metadata,
      spec: { policyName: name, validationActions: ["Deny"] },
    },
  ];
}

/**
 * A policy also rejects a pod named after it, so a dry run shows whether it is active, regardless of what the claim's
 * namespace allows.
 */
async function waitForEffect(
  api: KubernetesApi,
  holds: readonly Hold[],
  isHeld: boolean,
  signal: AbortSignal,
): Promise<void> {
  const path = `${listPath(Pods, { namespace: STORAGE_NAMESPACE })}?dryRun=All`;
  for (const { claim } of holds) {
    const name = holdName(claim);
    const pod = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name },
      spec: { containers: [{ name, image: name }] },
    };
    await poll(
      async () => {
        const { body } = await api.call({ method: "POST", path, body: pod, signal });
        return JSON.stringify(body).includes(`'${name}'`) === isHeld || undefined;
      },
      {
        interval: 200,
        timeout: EFFECT_TIMEOUT_MS,
        signal,
        onTimeout: () =>
          new CastleError("kubernetes/timed-out", {
            message: `The Kubernetes API ${isHeld ? "does not enforce" : "still enforces"} the ValidatingAdmissionPolicy ${name}, which stops the pods of ${formatClaim(claim)}`,
            hint: "castle health, then run the same command again",
          }),
      },
    );
  }
  await interruptible(signal, delay(PROPAGATION_MS));
}
