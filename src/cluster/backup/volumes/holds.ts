import { setTimeout as delay } from "node:timers/promises";
import { savedClaimShape } from "../../../formats/backup/contents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { pauseRemediation, resumeRemediation, retryReleases } from "../../../clients/flux/remediation.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { applyObjects } from "../../../clients/kubernetes/apply.ts";
import { Bindings, buildPolicy, Policies } from "../../../clients/kubernetes/model/admission.ts";
import { Namespaces } from "../../../clients/kubernetes/model/core.ts";
import { defineKind, listPath } from "../../../clients/kubernetes/model/kind.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { list, listIfServed, remove } from "../../../clients/kubernetes/model/read.ts";
import { createObject, patchObject } from "../../../clients/kubernetes/model/write.ts";
import { interruptible } from "../../../support/interruptible.ts";
import { parseJson } from "../../../support/json.ts";
import { poll } from "../../../support/poll.ts";
import { nameSaved, readDefinitions } from "./claims/definitions.ts";
import { wakeControllers } from "../../volumes/consumers.ts";
import {
  type Claim,
  formatClaim,
  parseClaim,
  STORAGE_NAMESPACE,
} from "../../../manifests/platform/storage/layout.ts";
import { NAMESPACE_OBJECT } from "../../volumes/storage-class.ts";
import {
  HOLD_CLAIM_ANNOTATION,
  HOLD_COMMAND_ANNOTATION,
  HOLD_LABEL,
  HOLD_RECOVERY_ANNOTATION,
  DELETABLE_ANNOTATION,
  TEMPORARY_LABEL,
} from "../../../formats/kubernetes-keys.ts";
import { recoveryShape, type Recovery, nameHold, RECOVERY_PREFIX } from "../../../formats/cluster/hold.ts";

/**
 * An admission policy that refuses new pods for a claim. Unlike scaling to zero, it holds against Flux, operators and
 * CronJobs, and changes nothing that would have to be remembered.
 */
export interface Hold {
  readonly claim: Claim;
  /** The command that placed it, and that continues after an interruption. */
  readonly command: string;
  /** The volume may lack its data, so the hold stays until that has been checked or restored. */
  readonly recovery?: Recovery | undefined;
}

export interface RecoveryHold extends Hold {
  readonly recovery: Recovery;
}

/** The command of the holds that stop pods for a backup. */
export const BACKUP_COMMAND = "castle backup";
/** Begins the command of the hold that stops pods while one folder of a data disk is swapped. */
export const FOLDER_RESTORE_COMMAND = "castle volumes restore";

const PodTemplates = defineKind("v1", "PodTemplate", {});
/** Each API server loads changed policies once a second, and only one of them is probed. */
const PROPAGATION_MS = 1_200;
const EFFECT_TIMEOUT_MS = 30_000;

export async function listHolds(api: KubernetesApi, signal: AbortSignal): Promise<readonly Hold[]> {
  const policies = (await listIfServed(api, Policies, { labelSelector: HOLD_LABEL, signal })) ?? [];
  const holds: Hold[] = [];
  for (const { name, annotations } of policies.map(({ metadata }) => metadata)) {
    const claim = parseClaim(annotations[HOLD_CLAIM_ANNOTATION] ?? "");
    if (claim === undefined) continue;
    const recovery = name.startsWith(RECOVERY_PREFIX)
      ? (recoveryShape.safeParse(parseJson(annotations[HOLD_RECOVERY_ANNOTATION] ?? "")).data ??
        (await reconstructRecovery(api, claim, signal)))
      : undefined;
    holds.push({ claim, command: annotations[HOLD_COMMAND_ANNOTATION] ?? "", ...(recovery && { recovery }) });
  }
  return holds;
}

/** For a hold whose record cannot be read. The volume keeps its data, and gets the newest backup's if it has none. */
async function reconstructRecovery(api: KubernetesApi, claim: Claim, signal: AbortSignal): Promise<Recovery> {
  const saved = (await readDefinitions(api, signal)).find((one) => nameSaved(one) === formatClaim(claim));
  return { saved: saved ?? savedClaimShape.parse({ claim: { metadata: claim, spec: {} }, namespace: {} }) };
}

/** Replaces what a later run reads from the hold. */
export async function updateRecovery(
  api: KubernetesApi,
  hold: RecoveryHold,
  signal: AbortSignal,
): Promise<void> {
  const annotations = { [HOLD_RECOVERY_ANNOTATION]: JSON.stringify(hold.recovery) };
  await patchObject(api, Policies, { name: holdName(hold), signal }, { metadata: { annotations } });
}

export async function listRecoveries(
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<readonly RecoveryHold[]> {
  return (await listHolds(api, signal)).flatMap(({ recovery, ...hold }) =>
    recovery === undefined ? [] : { ...hold, recovery },
  );
}

/** A label of the held claim; empty if it has none. */
export function readLabel({ recovery }: RecoveryHold, key: string): string {
  return recovery.saved.claim.metadata.labels[key] ?? "";
}

export function toRecoveryHold(recovery: Recovery): RecoveryHold {
  const { namespace, name } = recovery.saved.claim.metadata;
  return { claim: { namespace, name }, command: "castle up", recovery };
}

export async function placeRecoveries(
  api: KubernetesApi,
  recoveries: readonly Recovery[],
  signal: AbortSignal,
): Promise<readonly RecoveryHold[]> {
  if (recoveries.length === 0) return [];
  const holds = recoveries.map(toRecoveryHold);
  await createObject(api, Namespaces, NAMESPACE_OBJECT, signal);
  await placeHolds(api, holds, signal);
  return holds;
}

export async function placeHolds(
  api: KubernetesApi,
  holds: readonly Hold[],
  signal: AbortSignal,
): Promise<void> {
  if (holds.some(({ command }) => command !== BACKUP_COMMAND)) await pauseRemediation(api, signal);
  await applyObjects(api, holds.flatMap(buildHold), { force: true, signal });
  await waitForEffect(api, holds, true, signal);
}

/** This is safe wherever an operation stopped: a pod gets a complete folder, or waits for one. */
export async function releaseHolds(
  api: KubernetesApi,
  holds: readonly Hold[],
  signal: AbortSignal,
  onAdmitted?: () => Promise<void>,
): Promise<void> {
  if (holds.length === 0) return;
  for (const { recovery, ...hold } of holds) {
    // If this run is killed, the next one must neither overwrite nor overlook what the pods write from now on.
    if (recovery?.overwrites === true || recovery?.save !== undefined)
      await updateRecovery(
        api,
        { ...hold, recovery: { saved: recovery.saved, pods: recovery.pods } },
        signal,
      );
  }
  for (const hold of holds) await remove(api, Bindings, { name: holdName(hold), signal });
  await waitForEffect(api, holds, false, signal);
  await onAdmitted?.();
  for (const { claim } of holds) await wakeControllers(api, claim, signal);
  // Before the policies go, so that a run that is killed here is repeated.
  if (holds.some(({ command }) => command !== BACKUP_COMMAND)) await resumeReleases(api, holds, signal);
  for (const hold of holds) await remove(api, Policies, { name: holdName(hold), signal });
}

async function resumeReleases(
  api: KubernetesApi,
  ended: readonly Hold[],
  signal: AbortSignal,
): Promise<void> {
  const isLast = !(await isRestoring(api, signal));
  await retryReleases(api, { namespaces: ended.map(({ claim }) => claim.namespace), isLast }, signal);
  if (isLast) await resumeRemediation(api, signal);
}

/** Whether a hold is in effect, besides those of a backup. */
async function isRestoring(api: KubernetesApi, signal: AbortSignal): Promise<boolean> {
  const bindings = await list(api, Bindings, { labelSelector: HOLD_LABEL, signal });
  return bindings.some(({ metadata }) => metadata.annotations[HOLD_COMMAND_ANNOTATION] !== BACKUP_COMMAND);
}

function holdName({ claim, recovery }: Hold): string {
  return nameHold(formatClaim(claim), recovery !== undefined);
}

function buildRule(operation: string, ...resources: string[]) {
  return { apiGroups: [""], apiVersions: ["v1"], operations: [operation], resources };
}

function buildHold(hold: Hold) {
  const { claim, command, recovery } = hold;
  const name = holdName(hold);
  const metadata = {
    name,
    labels: { [HOLD_LABEL]: "true" },
    annotations: {
      [HOLD_CLAIM_ANNOTATION]: formatClaim(claim),
      [HOLD_COMMAND_ANNOTATION]: command,
      [HOLD_RECOVERY_ANNOTATION]: JSON.stringify(recovery),
    },
  };
  // An uninstall or a prune would delete the claim while it is being restored.
  const keepsClaim = `request.namespace != ${JSON.stringify(claim.namespace)} || oldObject.metadata.name != ${JSON.stringify(claim.name)} || oldObject.metadata.?annotations[?"${DELETABLE_ANNOTATION}"].hasValue()`;
  const isTemporary = `object.metadata.?labels[?"${TEMPORARY_LABEL}"].hasValue()`;
  const usesClaim = `request.namespace == ${JSON.stringify(claim.namespace)} && has(object.spec) && has(object.spec.volumes) && object.spec.volumes.exists(v, has(v.persistentVolumeClaim) && v.persistentVolumeClaim.claimName == ${JSON.stringify(claim.name)})`;
  const namespaces = {
    key: "kubernetes.io/metadata.name",
    operator: "In",
    values: [claim.namespace, STORAGE_NAMESPACE],
  };
  return buildPolicy(metadata, {
    matchConstraints: {
      namespaceSelector: { matchExpressions: [namespaces] },
      resourceRules:
        recovery === undefined
          ? [buildRule("CREATE", "pods")]
          : [buildRule("CREATE", "pods", "podtemplates"), buildRule("DELETE", "persistentvolumeclaims")],
    },
    validations: [
      {
        expression: `object == null ? ${keepsClaim} : object.metadata.name != "${name}" && (${isTemporary} || !(${usesClaim}))`,
        message: `castle is working on the volume ${formatClaim(claim)}. If it was interrupted, run: ${command}`,
        reason: "Forbidden",
      },
    ],
  });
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
  for (const hold of holds) {
    const [{ claim }, name] = [hold, holdName(hold)];
    const spec = { containers: [{ name, image: name }] };
    // In a restored cluster, the webhooks for pods may not run yet.
    const [kind, fields] =
      hold.recovery === undefined ? [Pods, { spec }] : [PodTemplates, { template: { spec } }];
    const path = `${listPath(kind, { namespace: STORAGE_NAMESPACE })}?dryRun=All`;
    const pod = { apiVersion: "v1", kind: kind.kind, metadata: { name }, ...fields };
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

/** Those of a backup that is running, or was killed. */
export async function listBackupHolds(api: KubernetesApi, signal: AbortSignal): Promise<readonly Hold[]> {
  return (await listHolds(api, signal)).filter(({ command }) => command === BACKUP_COMMAND);
}
