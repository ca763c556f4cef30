import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { CLUSTER_WIDE, defineKind, listPath, objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { listOf, text } from "../../../clients/kubernetes/model/meta.ts";
import { findOwner, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list, remove } from "../../../clients/kubernetes/model/read.ts";
import { Jobs } from "../../../clients/kubernetes/model/workload.ts";
import { createObject, patchObject, killPod } from "../../../clients/kubernetes/model/write.ts";
import { changeIfExists } from "../../../clients/kubernetes/read-resource.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import type { Castle } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { poll } from "../../../support/poll.ts";
import {
  editSnapshot,
  pauseLeader,
  readSpec,
  resumeLeaders,
} from "../../../cluster/backup/volumes/paused-workloads.ts";
import { ADMISSION_RULES, WEBHOOK } from "./admission.ts";
import { touchDeployer } from "./flux-stage.ts";
import type { Scope } from "./scope.ts";
import type { TwinServers } from "./servers.ts";
import type { StoredCluster } from "./stored-cluster.ts";

const ADMISSION = "admissionregistration.k8s.io/v1";
const webhookFields = { webhooks: listOf(z.looseObject({ failurePolicy: text })) };
const Mutating = defineKind(ADMISSION, "MutatingWebhookConfiguration", webhookFields, CLUSTER_WIDE);
const Validating = defineKind(ADMISSION, "ValidatingWebhookConfiguration", webhookFields, CLUSTER_WIDE);
const ApiServices = defineKind(
  "apiregistration.k8s.io/v1",
  "APIService",
  { spec: z.object({ service: z.object({ namespace: text }).nullish() }) },
  CLUSTER_WIDE,
);

/** One control plane that runs all pods, and may use the memory and processors of all nodes. */
export function shrinkToOneNode(castle: Castle): Castle {
  const sum = (key: "memory" | "cores") => castle.nodes.reduce((total, node) => total + node[key], 0);
  const nodes = controlPlanes(castle)
    .slice(0, 1)
    .map(({ storage: _storage, ...node }) => ({
      ...node,
      workloads: true,
      taints: [],
      memory: sum("memory"),
      cores: sum("cores"),
    }));
  return { ...castle, nodes };
}

/** A copy of the snapshot in which no pod starts until `holdTwin`: each is on a node that does not exist. */
export function detachPods(snapshot: Buffer): Buffer {
  return editSnapshot(snapshot, (key, value) => {
    if (key === "/registry/leases/kube-system/kube-scheduler") pauseLeader(value);
    if (key.startsWith("/registry/pods/") && !value.includes("kubernetes.io/config.mirror"))
      readSpec(value)?.bytes(10).fill("x");
  });
}

/** Puts the twin under castle's admission webhook, and lets the controllers create the pods that it admits. */
export async function holdTwin(
  run: Pick<CastleRun, "castle" | "signal" | "timeout">,
  api: Api,
  { scope, stored, servers }: { scope: Scope; stored: StoredCluster; servers: TwinServers },
): Promise<void> {
  const { castle, signal } = run;
  await relaxWebhooks(api, signal);
  await installWebhook(run, api, servers);
  for (const deployer of stored.deployers) await touchDeployer(api, deployer, signal);
  for (const { metadata } of await list(api, Nodes, { signal }))
    if (!castle.nodes.some(({ name }) => name === metadata.name))
      await remove(api, Nodes, { ...metadata, signal });
  // An API that does not respond blocks the deletion of namespaces.
  for (const { metadata, spec } of await list(api, ApiServices, { signal }))
    if (
      spec.service &&
      !scope.running.has(spec.service.namespace) &&
      !scope.system.has(spec.service.namespace)
    )
      await remove(api, ApiServices, { ...metadata, signal });
  for (const job of await list(api, Jobs, { signal })) {
    const path = `${objectPath(Jobs, job.metadata)}?propagationPolicy=Background`;
    if (findOwner(job)?.kind === "CronJob") await changeIfExists(api, { method: "DELETE", path, signal });
  }
  for (const pod of await list(api, Pods, { signal }))
    if (findOwner(pod)?.kind !== "Node" || pod.spec.nodeName !== castle.nodes[0]?.name)
      await killPod(api, pod.metadata, signal);
  await resumeLeaders(api, signal);
}

/** The webhook of a stopped application must not refuse everything. One that runs still decides. */
export async function relaxWebhooks(api: Api, signal: AbortSignal): Promise<void> {
  for (const kind of [Mutating, Validating]) {
    for (const { metadata, webhooks } of await list(api, { ...kind, shape: Mutating.shape }, { signal })) {
      if (metadata.name === WEBHOOK || webhooks.every(({ failurePolicy }) => failurePolicy === "Ignore"))
        continue;
      const relaxed = webhooks.map((webhook) => ({ ...webhook, failurePolicy: "Ignore" }));
      await patchObject(api, kind, { ...metadata, signal }, { webhooks: relaxed });
    }
  }
}

async function installWebhook(
  { signal, timeout }: Pick<CastleRun, "signal" | "timeout">,
  api: Api,
  { webhook: clientConfig }: TwinServers,
): Promise<void> {
  const webhook = {
    name: "rehearsal.castle.dev",
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
    timeoutSeconds: 30,
    clientConfig,
    rules: ADMISSION_RULES,
  };
  const configuration = { metadata: { name: WEBHOOK }, webhooks: [webhook] };
  await createObject(api, Mutating, configuration, signal);
  // The API server loads it in the background. It is in effect once it refuses the Job of a CronJob.
  const path = `${listPath(Jobs, { namespace: "kube-system" })}?dryRun=All`;
  const owner = { apiVersion: "batch/v1", kind: "CronJob", name: WEBHOOK, uid: WEBHOOK };
  const body = { metadata: { name: WEBHOOK, ownerReferences: [owner] } };
  let answer = "";
  const check = async () => {
    answer = JSON.stringify((await api.call({ method: "POST", path, body, signal })).body);
    return answer.includes("during a rehearsal") || undefined;
  };
  const onTimeout = () =>
    new CastleError("lifecycle/timed-out", {
      message: `Nothing was rehearsed: the twin's API server does not use castle's admission webhook: ${answer}`,
      hint: "check that no patch disables the admission plugin MutatingAdmissionWebhook",
    });
  await poll(check, { interval: 250, timeout, signal, onTimeout });
}
