import { FETCH_TIMEOUT_MS, NO_ARTIFACT } from "../../clients/flux/readiness.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import { SETTLE_MS, measureAge } from "./age.ts";
import type { FindingBody, DoctorInput } from "./rule.ts";
import { MISSING_DEPENDENCY, MISSING_SOURCE, UNHEALTHY, suggestFluxFix } from "./flux-errors.ts";
import { type FluxObject, findFluxOwner } from "../../manifests/read/objects/flux-objects.ts";
import { listLivePods } from "../../manifests/read/objects/live-pods.ts";
import { objectName } from "../../manifests/read/objects/manifest.ts";
import { addGitHint, kubectlCommand, patchCommand } from "../../manifests/read/remedy.ts";

/** How long a controller may take to look at a new object. */
const QUEUE_TIMEOUT_MS = 60_000;

const CONTROLLERS: Readonly<Record<string, string>> = {
  HelmRelease: "helm-controller",
  Kustomization: "kustomize-controller",
};

/**
 * Why a source, a Kustomization or a HelmRelease does not follow Git.
 * @param peers all objects of its controller
 */
export function diagnoseFluxObject(
  input: DoctorInput,
  flux: FluxObject,
  peers: readonly FluxObject[],
): FindingBody | undefined {
  if (flux.suspended) return diagnoseSuspended(input, flux);
  if (input.at === undefined) return undefined;
  if (!flux.seen) return diagnoseUnseen(input, flux, peers);
  if (flux.verdict.words.startsWith("DependencyNotReady")) return diagnoseDependency(input, flux, peers);
  return flux.verdict.kind === "false" ? diagnoseFailure(input, flux) : undefined;
}

/** @param failed the object that has the error: `flux` itself, or its HelmChart */
export function diagnoseFailure(input: DoctorInput, flux: FluxObject, failed = flux): FindingBody {
  const { object, manifest, revision } = flux;
  const { verdict, releaseError, source } = failed;
  const words = releaseError ?? verdict.words;
  const isStalled = verdict.kind === "false" && verdict.final;
  const lacksSource = NO_ARTIFACT.test(words) || MISSING_SOURCE.test(words);
  const awaited = UNHEALTHY.test(words) ? listDeployed(input, flux) : [];
  const unready = listLivePods(input.manifests)
    .flatMap(({ workload, isReady }) => (isReady ? [] : objectName(workload)))
    .filter((workload) => awaited.includes(workload));
  return {
    severity: "critical",
    object,
    // Sources with the same error follow the same repository.
    cause: isSource(flux)
      ? `${manifest.namespace} ${words}`
      : MISSING_SOURCE.test(words)
        ? `no ${source}`
        : object,
    explainedBy: source !== undefined && lacksSource ? [source] : awaited,
    ...(unready.length === 0 ? {} : { symptoms: unready }),
    isOnlySymptom: lacksSource && mayGetSource(input, failed),
    message: `${isStalled ? "it is stalled" : "it is not Ready"}: ${words}`,
    evidence: [...(words === verdict.words ? [] : [verdict.words]), `last revision ${revision ?? "none"}`],
    fix:
      suggestFluxFix(input, words, isSource(failed)) ??
      (isStalled
        ? "correct its configuration; Flux does not retry until it changes"
        : "correct the cause; Flux retries automatically"),
    command: kubectlCommand(
      input,
      `-n ${manifest.namespace} describe ${manifest.kind.toLowerCase()} ${manifest.name}`,
    ),
  };
}

function mayGetSource(input: DoctorInput, { verdict, source, since, created }: FluxObject): boolean {
  const isMissing =
    MISSING_SOURCE.test(verdict.words) && !input.manifests.some((one) => objectName(one) === source);
  // Each retry of a HelmChart renews the time of its condition.
  return isMissing ? measureAge(input, created) < SETTLE_MS : measureAge(input, since) < FETCH_TIMEOUT_MS;
}

function isSource({ manifest }: FluxObject): boolean {
  return manifest.apiVersion.startsWith("source.");
}

function listDeployed({ manifests }: DoctorInput, { object }: FluxObject): readonly string[] {
  return manifests.flatMap((one) => {
    const owner = findFluxOwner(one);
    return owner !== undefined && objectName(owner) === object ? objectName(one) : [];
  });
}

function diagnoseSuspended(input: DoctorInput, { object, manifest, revision }: FluxObject): FindingBody {
  return {
    severity: "warning",
    object,
    ...(input.at === undefined ? {} : { cause: object }),
    message: "it is suspended, so new commits are not applied",
    evidence: [
      input.at === undefined
        ? `${manifest.origin}: spec.suspend true`
        : `${object}: spec.suspend true, last revision ${revision ?? "none"}`,
    ],
    fix: addGitHint(input, manifest, "resume it"),
    command: patchCommand(input, manifest, { type: "merge", value: { spec: { suspend: false } } }),
  };
}

function diagnoseUnseen(
  input: DoctorInput,
  { object, manifest, created }: FluxObject,
  peers: readonly FluxObject[],
): FindingBody | undefined {
  const age = measureAge(input, created);
  if (created === undefined || age < QUEUE_TIMEOUT_MS) return undefined;
  const controller = CONTROLLERS[manifest.kind] ?? "source-controller";
  return {
    severity: "critical",
    object,
    cause: controller,
    explainedBy: [`Deployment ${FLUX_NAMESPACE}/${controller}`],
    // A controller works on a few objects at a time, for minutes each, and the others queue.
    isOnlySymptom: peers.some(
      ({ verdict, since }) =>
        verdict.words.startsWith("Progressing") && measureAge(input, since) < 10 * QUEUE_TIMEOUT_MS,
    ),
    message: `Flux has not reconciled it since it was created ${Math.round(age / 60_000)} minutes ago`,
    evidence: [`${object}: created ${new Date(created).toISOString()}, no status`],
    fix: `check that ${controller} is running and watches this namespace${input.castle?.gitops ? "; castle up installs it" : ""}`,
    command: kubectlCommand(input, `-n ${FLUX_NAMESPACE} get pods`),
  };
}

/** Reports a dependency only if it is missing or circular. */
function diagnoseDependency(input: DoctorInput, flux: FluxObject, peers: readonly FluxObject[]): FindingBody {
  const failure = diagnoseFailure(input, flux);
  const needed = new Set(flux.dependencies);
  for (const name of needed) {
    for (const next of peers.find(({ object }) => object === name)?.dependencies ?? []) needed.add(next);
  }
  if (needed.has(flux.object)) {
    return {
      ...failure,
      cause: [...needed].toSorted().join(),
      fix: "remove an entry from dependsOn: the dependencies form a cycle",
    };
  }
  const { words } = flux.verdict;
  return MISSING_DEPENDENCY.test(words)
    ? { ...failure, cause: words, isOnlySymptom: measureAge(input, flux.since) < SETTLE_MS }
    : { ...failure, explainedBy: flux.dependencies, isOnlySymptom: true };
}
