import type { Lineage } from "../../../formats/backup/lineage.ts";
import { readClusterLineage } from "../../backup/lineage/cluster-record.ts";
import { findPatchedDomain } from "../../../spec/patch-facts.ts";
import { X509Certificate } from "node:crypto";
import { readScheduleStatus } from "../../backup/schedule/status.ts";
import { listHolds, type Hold } from "../../backup/volumes/holds.ts";
import { surveyClaims, type SurveyedClaim } from "../../backup/volumes/selection.ts";
import { listHostFolders, type HostFolder } from "../../volumes/host-folders.ts";
import { type KubernetesApi, withApi } from "../../../clients/kubernetes/api.ts";
import { readCredentials } from "../../../clients/kubernetes/credentials.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import type { Secret } from "../../../support/secret.ts";
import type { Examination, CertificateLifetime, LanExamination, NodeExamination } from "../examination.ts";
import type { ClusterObjects } from "../../../manifests/read/objects/cluster-objects.ts";
import type { Probes } from "./probes.ts";
import { clusterState } from "./cluster.ts";
import { certificateLifetime } from "./http-probe.ts";
import { examineLan, examineServers } from "./lan.ts";
import { queryNameServers } from "./name-servers.ts";
import { examineNode } from "./nodes.ts";
import { readObjects } from "./objects.ts";
import { readPodDetails } from "./pod-details.ts";
import { refreshStaticPods } from "./static-pods.ts";
import { isFailure } from "../../../support/errors/failure.ts";

/** The timeout per query. It is shorter for health, so that a dead node does not slow it down. */
const QUESTION_TIMEOUT_MS = { health: 4_000, diagnosis: 15_000 } as const;

const NO_KUBECONFIG = { unreachable: "the secret store has no kubeconfig" } as const;

/** Queries the nodes, the API, the network, Git and the secret store in parallel, and marks unresponsive sources. */
export function examine(probes: Probes): Promise<Examination> {
  const { kubeconfig } = probes;
  return kubeconfig === undefined
    ? querySources(probes, undefined)
    : withApi(kubeconfig, (api) => querySources(probes, api));
}

async function querySources(probes: Probes, api: KubernetesApi | undefined): Promise<Examination> {
  const { castle, at, talos, kubeconfig, git, store, thorough, signal } = probes;
  const timeout = questionTimeout(probes);
  const objects = api === undefined ? Promise.resolve(NO_KUBECONFIG) : examineCluster(api, probes);
  const [nodes, clusterObjects, nameServers, lan, servers, gitState, storeState, schedule] =
    await Promise.all([
      Promise.all(castle.nodes.map((node) => queryNode(probes, node))),
      objects,
      api === undefined ? [] : queryNameServers(api, objects, { signal, timeout }, findPatchedDomain(castle)),
      answerInTime<LanExamination>(probes, (until) => examineLan(probes, objects, until)),
      examineServers(probes, timeout),
      git === undefined ? undefined : answerInTime(probes, git),
      thorough ? answerInTime(probes, store) : { unreachable: "it was not queried" },
      examineSchedule(probes, api),
    ]);
  const cluster = clusterObjects.unreachable === undefined ? clusterState(clusterObjects) : clusterObjects;
  const pods = cluster.unreachable === undefined ? cluster.pods : [];
  const pages = lan.unreachable === undefined ? lan.exposedPorts.flatMap((port) => port.pages) : [];
  return {
    castle,
    at,
    nodes: nodes.map((node) => refreshStaticPods(node, pods)),
    cluster,
    objects: clusterObjects,
    nameServers,
    hangingApiServers: servers.hangingApiServers,
    lan,
    git: gitState,
    store: storeState,
    schedule,
    certificates: [
      ...(talos === undefined
        ? []
        : [certificateLifetime("talosconfig", new X509Certificate(talos.credentials.certificate))]),
      ...clientCertificate(kubeconfig),
      ...servers.certificates,
      ...pages.flatMap(({ certificate }) => certificate ?? []),
    ],
  };
}

/** The kubeconfig's client certificate. Tokens are skipped, because their expiry is unknown. */
function clientCertificate(kubeconfig: Secret | undefined): readonly CertificateLifetime[] {
  const pem = kubeconfig === undefined ? undefined : readCredentials(kubeconfig).tls.cert;
  return pem === undefined ? [] : [certificateLifetime("kubeconfig", new X509Certificate(pem))];
}

function questionTimeout({ thorough }: Pick<Probes, "thorough">): number {
  return thorough ? QUESTION_TIMEOUT_MS.diagnosis : QUESTION_TIMEOUT_MS.health;
}

async function queryNode(probes: Probes, node: CastleNode): Promise<NodeExamination> {
  const { talos, thorough, signal } = probes;
  if (talos === undefined) return { node, unreachable: "the secret store has no talosconfig" };
  return examineNode(node, await talos.client(node), {
    deadline: questionTimeout(probes),
    signal,
    thorough,
  });
}

async function examineSchedule(probes: Probes, api: KubernetesApi | undefined) {
  if (probes.castle.backup.schedule === undefined) return undefined;
  return api === undefined ? NO_KUBECONFIG : answerInTime(probes, (until) => readScheduleStatus(api, until));
}

export type FoundClaims =
  | {
      readonly claims: readonly SurveyedClaim[];
      readonly holds: readonly Hold[];
      readonly hostFolders: readonly HostFolder[];
      readonly lineage?: Lineage | undefined;
    }
  | { readonly unreachable: string };

/** Reads the bound claims of every class, the holds on them, and the folders that have data without a claim. */
export async function examineClaims(
  probes: Pick<Probes, "castle" | "kubeconfig" | "thorough" | "signal">,
): Promise<FoundClaims> {
  const { castle, kubeconfig } = probes;
  if (kubeconfig === undefined) return NO_KUBECONFIG;
  return withApi(kubeconfig, (api) =>
    answerInTime(probes, async (until) => {
      const [claims, holds, hostFolders, lineage] = await Promise.all([
        surveyClaims(api, castle.backup.volumes, until),
        listHolds(api, until),
        listHostFolders(api, castle.backup.volumes, until),
        readClusterLineage(api, until),
      ]);
      return { claims, holds, hostFolders, lineage };
    }),
  );
}

/** Examines any cluster, using only its Kubernetes API. */
export async function examineCluster(
  api: KubernetesApi,
  { at, thorough, signal }: Pick<Probes, "at" | "thorough" | "signal">,
): Promise<ClusterObjects | { readonly unreachable: string }> {
  const read = await answerInTime({ signal, thorough }, (until) => readObjects(api, until, thorough));
  if (!thorough || read.unreachable !== undefined) return read;
  return { ...read, details: await readPodDetails(api, { manifests: read.objects, at }, signal) };
}

/** Marks a query that fails or times out as `unreachable`. Rethrows internal errors and interruptions. */
async function answerInTime<T extends object | undefined>(
  { signal, thorough }: Pick<Probes, "thorough" | "signal">,
  ask: (signal: AbortSignal) => Promise<T>,
): Promise<T | { readonly unreachable: string }> {
  const timeout = questionTimeout({ thorough });
  const deadline = AbortSignal.timeout(timeout);
  try {
    return await ask(AbortSignal.any([signal, deadline]));
  } catch (error) {
    if (signal.aborted) throw error;
    if (deadline.aborted || (error instanceof Error && error.name === "TimeoutError"))
      return { unreachable: `no complete response within ${timeout / 1000} s` };
    if (isFailure(error)) return { unreachable: error.message };
    throw error;
  }
}
