import { groupBy } from "es-toolkit";
import { listExpectedComponents } from "../../../manifests/platform/components.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { type FluxObject, fluxObjects } from "../../../manifests/read/objects/flux-objects.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { critical, suggest, warning } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";

export const flux: Rule = {
  id: "flux",
  title: "Flux has fetched and applied the latest commit",
  explainSkip: ({ castle }) => castle.gitops === undefined && "castle.yaml has no gitops section",
  diagnose: onCluster(({ castle, objects, git }) => {
    if (castle.gitops === undefined) return [];
    if (objects.unreachable !== undefined) return { unknown: objects.unreachable };
    const unread = objects.unread.get("GitRepository") ?? objects.unread.get("Kustomization");
    if (unread !== undefined) return { unknown: unread };
    const wanted = git === undefined || git.unreachable !== undefined ? undefined : git.revision;
    const sources = indexByName(objects.objects, "GitRepository");
    const kustomizations = indexByName(objects.objects, "Kustomization");
    const names = listExpectedComponents(castle, sources);
    const fetched = names.flatMap((name) => sources.get(name)?.revision ?? []);
    const findings = [
      ...oncePerMessage(
        names.flatMap((name) =>
          checkSource(`GitRepository ${FLUX_NAMESPACE}/${name}`, sources.get(name), { wanted, fetched }),
        ),
      ),
      ...names.flatMap((name) =>
        checkKustomization(
          `Kustomization ${FLUX_NAMESPACE}/${name}`,
          kustomizations.get(name),
          sources.get(name),
        ),
      ),
    ];
    if (findings.length === 0 && git?.unreachable !== undefined)
      return { unknown: `Git: ${git.unreachable}` };
    return findings;
  }),
};

/** All sources track one repository, so a fetch error is reported once. */
function oncePerMessage(findings: readonly FindingBody[]): readonly FindingBody[] {
  return Object.entries(groupBy(findings, ({ message }) => message)).flatMap(
    ([message, [first, ...more]]) => {
      if (first === undefined) return [];
      return [more.length === 0 ? first : { ...first, message: `${message} (and ${more.length} more)` }];
    },
  );
}

interface GitState {
  /** The branch tip as a Flux revision, if known. */
  readonly wanted: string | undefined;
  /** The revisions that the sources have fetched. */
  readonly fetched: readonly string[];
}

function checkSource(
  object: string,
  source: FluxObject | undefined,
  { wanted, fetched }: GitState,
): readonly FindingBody[] {
  if (source === undefined) return [critical(object, "it does not exist", suggest("castle up"))];
  const { verdict, revision, suspended } = source;
  if (verdict.kind === "false") return [notReadyFinding(object, verdict.words)];
  // A release refreshes only one source. The others catch up at their next interval.
  const isDue = !suspended && wanted !== undefined && fetched.includes(wanted);
  return wanted === undefined || revision === wanted || isDue
    ? []
    : [outdatedFinding(object, revision, wanted)];
}

function checkKustomization(
  object: string,
  kustomization: FluxObject | undefined,
  source: FluxObject | undefined,
): readonly FindingBody[] {
  if (kustomization === undefined) return [critical(object, "it does not exist", suggest("castle up"))];
  if (kustomization.verdict.kind === "false") return [notReadyFinding(object, kustomization.verdict.words)];
  return kustomization.revision === source?.revision
    ? []
    : [outdatedFinding(object, kustomization.revision, source?.revision)];
}

function notReadyFinding(object: string, words: string): FindingBody {
  return critical(object, `it is not Ready: ${words}`, suggest("castle doctor"));
}

function outdatedFinding(object: string, has: string | undefined, wanted: string | undefined): FindingBody {
  const message = `its revision is ${has ?? "none"}, expected ${wanted ?? "none"}`;
  return warning(object, message, suggest("castle reconcile"));
}

function indexByName(
  manifests: readonly Manifest[],
  kind: "GitRepository" | "Kustomization",
): ReadonlyMap<string, FluxObject> {
  const own = fluxObjects(manifests, kind).filter(({ manifest }) => manifest.namespace === FLUX_NAMESPACE);
  return new Map(own.map((one) => [one.manifest.name, one]));
}
