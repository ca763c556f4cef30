import { listWaiting } from "../../clients/kubernetes/container-state.ts";
import { isReady, isTerminating } from "../../clients/kubernetes/model/meta.ts";
import { nameWorkload, hasFinished, listClaimNames, type Pod } from "../../clients/kubernetes/model/pod.ts";
import { STORAGE_NAMESPACE } from "../../manifests/platform/storage/layout.ts";
import { quoteMessage } from "../../support/quote.ts";
import type { DrilledApplication } from "../backup/documents.ts";
import type { SnapshotPod } from "../../cluster/backup/files/saved-pods.ts";
import { BACKUP_VERIFY_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { NOT_BACKED_UP, type TwinVolume } from "./twin-volumes.ts";
import { explainNotReady } from "./workloads.ts";

export interface TwinObservation {
  /** The backup's pods. The twin may lack one, for example if its operator has deleted it. */
  readonly saved: readonly Pick<SnapshotPod, "workload" | "claims" | "hasFinished">[];
  readonly pods: readonly Pod[];
  readonly volumes: readonly TwinVolume[];
  /** The name of each claim's PersistentVolume on the twin. */
  readonly bound: ReadonlyMap<string, string | undefined>;
  /** From `listUntestable`. */
  readonly lacks: ReadonlyMap<string, string>;
  readonly lostImages: readonly string[];
  /** When the twin was started, in milliseconds since 1970. */
  readonly since: number;
}

type Judgment = Omit<DrilledApplication, "name"> & { readonly isPending?: boolean };

/** Without a readiness probe, a database is ready until it has read its files and exits. */
const PROBATION_MS = 30_000;

const listClaims = ({ metadata, spec }: Pod) =>
  listClaimNames(spec).map((name) => `${metadata.namespace}/${name}`);
const untested = (reason: string) => ({ outcome: "untested", fails: false, reason }) as const;

export type JudgedApplication = DrilledApplication & Judgment;

/** Judges each workload that stores data. A restored claim that none of them uses is listed as untested. */
export function judgeApplications(twin: TwinObservation): readonly JudgedApplication[] {
  const pods = twin.pods.filter((pod) => !hasFinished(pod) && !isTerminating(pod));
  // Like a Job's pod, one that is not restarted has ended with the backup, or will end soon.
  const oneOff = new Set(
    twin.pods.flatMap((pod) => (pod.spec.restartPolicy === "Always" ? [] : nameWorkload(pod))),
  );
  const isApplication = (name: string) =>
    !name.startsWith("Job ") && !oneOff.has(name) && !name.includes(` ${STORAGE_NAMESPACE}/`);
  const users = [
    ...twin.saved.filter((pod) => !pod.hasFinished),
    ...pods.map((pod) => ({ workload: nameWorkload(pod), claims: listClaims(pod) })),
  ].filter(({ workload }) => isApplication(workload));
  const applications = [...new Set(users.map(({ workload }) => workload))].flatMap((name) => {
    const claims = users.flatMap((user) => (user.workload === name ? user.claims : []));
    const own = pods.filter((pod) => nameWorkload(pod) === name);
    return claims.length > 0 || twin.lacks.has(name) ? { name, ...judge(twin, name, claims, own) } : [];
  });
  const unused = twin.volumes
    .filter(({ claim, copy }) => copy && !users.some(({ claims }) => claims.includes(claim)))
    .map(({ claim }) => ({ name: `PersistentVolumeClaim ${claim}`, ...untested("no application used it") }));
  return [...applications, ...unused];
}

function judge(
  twin: TwinObservation,
  name: string,
  claims: readonly string[],
  pods: readonly Pod[],
): Judgment {
  if (pods.some(({ metadata }) => metadata.annotations[BACKUP_VERIFY_ANNOTATION] === "false"))
    return untested(`its pods have the annotation ${BACKUP_VERIFY_ANNOTATION}`);
  const [volumes, lack] = [twin.volumes.filter(({ claim }) => claims.includes(claim)), twin.lacks.get(name)];
  const isUnprotected = volumes.some(({ reason }) => reason === NOT_BACKED_UP);
  const problems = (pods.length === 0 ? [undefined] : pods).flatMap((pod) => findProblem(twin, pod) ?? []);
  const problem = problems.find(({ isTwinLimit }) => !isTwinLimit) ?? problems[0];
  if (problem !== undefined) {
    // If the owner has excluded all of its data, the backup is not at fault.
    const fails = !problem.isTwinLimit && (isUnprotected || volumes.some(({ copy }) => copy));
    const reason = [quoteMessage(problem.reason), lack ?? []].flat().join("; ");
    return { outcome: fails ? "failed" : "untested", fails, reason, isPending: true };
  }
  const filled = volumes.filter(({ copy }) => copy !== undefined && copy.files > 0);
  const bound = filled.filter((volume) => twin.bound.get(volume.claim) === volume.name);
  const idle = bound.find(({ claim }) => !pods.flatMap(listClaims).includes(claim));
  if (idle !== undefined)
    return { outcome: "failed", fails: true, reason: `no pod uses ${idle.claim}`, isPending: true };
  if (lack !== undefined) return { outcome: "empty", fails: isUnprotected, reason: lack };
  // An operator may give up a restored claim, and create a new database. Instances that share a base backup need only one.
  if (filled.length > 0 && filled.every(({ copy }) => bound.some((volume) => volume.copy === copy)))
    return { outcome: "started", fails: false };
  const reason = filled.length === 0 ? "the backup has no files of its claims" : "it uses a new volume";
  return { outcome: "empty", fails: true, reason };
}

/** @returns `isTwinLimit`: the pod could not try its data, for lack of something that the real cluster has */
function findProblem({ since, lostImages }: TwinObservation, pod: Pod | undefined) {
  if (pod === undefined) return { reason: "it has no pods" };
  const [waiting, { containerStatuses, initContainerStatuses }] = [listWaiting(pod), pod.status];
  const image = waiting.find(({ cause }) => cause === "pull")?.image;
  if (image !== undefined && lostImages.includes(image)) return { reason: `its registry lacks ${image}` };
  if (image !== undefined) return { reason: `this machine cannot pull ${image}`, isTwinLimit: true };
  // Until its kubelet reports, a restored pod has the status from the time of the backup.
  const isNew = (state?: { startedAt?: string | undefined }, age = 0) =>
    Date.parse(state?.startedAt ?? "") >= since && Date.parse(state?.startedAt ?? "") <= Date.now() - age;
  if (isReady(pod) && containerStatuses.every(({ state }) => isNew(state.running, PROBATION_MS)))
    return undefined;
  const hasRun = [...initContainerStatuses, ...containerStatuses].some(({ state, lastState }) =>
    [state.running, state.terminated, lastState.terminated].some((one) => isNew(one)),
  );
  if (hasRun || waiting.some(({ cause }) => cause === "config" || cause === "crash"))
    return { reason: explainNotReady(pod) ?? `it did not keep running for ${PROBATION_MS / 1000} s` };
  return { reason: "its pod is waiting for a node, a device, or a volume", isTwinLimit: true };
}
