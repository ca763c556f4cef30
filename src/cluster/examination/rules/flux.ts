import { listComponents } from "../../../manifests/platform/components.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { measureSpan } from "../age.ts";
import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { diagnoseFluxObject } from "../flux-failure.ts";
import { indexWarnings } from "../../../manifests/read/objects/events.ts";
import { type FluxObject, fluxObjects, keepsFlux } from "../../../manifests/read/objects/flux-objects.ts";
import { addGitHint, patchCommand } from "../../../manifests/read/remedy.ts";

export const flux: Rule = {
  id: "flux",
  title: "Flux is not syncing from Git: suspended, stalled, on the wrong branch, or never started",
  requiredKinds: ["GitRepository", "Kustomization"],
  diagnose: (input) => {
    const chartSources = input.at === undefined ? [] : (["HelmRepository", "OCIRepository"] as const);
    const sources = (["GitRepository", ...chartSources] as const).flatMap((kind) =>
      fluxObjects(input.manifests, kind),
    );
    const kustomizations = fluxObjects(input.manifests, "Kustomization");
    return [
      ...sources.flatMap(
        (one) => diagnoseBranch(input, one) ?? diagnoseFluxObject(input, one, sources) ?? [],
      ),
      ...recallFailures(input, kustomizations, sources)
        .filter((one) => !isExplainedByStore(input, one))
        .flatMap((one) => diagnoseFluxObject(input, one, kustomizations) ?? []),
    ];
  },
};

/** While a Kustomization retries a revision, its status only says Progressing. The error is still in an event. */
function recallFailures(
  { manifests }: DoctorInput,
  kustomizations: readonly FluxObject[],
  sources: readonly FluxObject[],
): readonly FluxObject[] {
  const findWarnings = indexWarnings(manifests);
  return kustomizations.map((one) => {
    const source = sources.find(({ object }) => object === one.source);
    if (!one.verdict.words.startsWith("Progressing") || source?.revision === one.revision) return one;
    const event = findWarnings(one.manifest).find(
      ({ lastTimestamp }) => measureSpan(source?.since, lastTimestamp) > 0,
    );
    if (event === undefined) return one;
    const { reason, message } = event;
    const condition = { type: "Ready", status: "False", reason, message } as const;
    return { ...one, verdict: { kind: "false", words: `${reason}: ${message}`, final: false, condition } };
  });
}

/** A Secret that differs from the secret store is reported by `secrets-out-of-step` instead. */
function isExplainedByStore({ examination }: DoctorInput, kustomization: FluxObject): boolean {
  if (kustomization.suspended || kustomization.verdict.kind !== "false") return false;
  const { words } = kustomization.verdict;
  const store = examination?.store;
  if (store === undefined || store.unreachable !== undefined) return false;
  return store.pairs.some(
    ({ object, kept, live }) => kept !== live && words.includes(object.replace("Secret ", "")),
  );
}

function diagnoseBranch(input: DoctorInput, source: FluxObject): FindingBody | undefined {
  const wanted = input.examination?.castle.gitops?.branch;
  const { branch, object, manifest, revision } = source;
  if (wanted === undefined || branch === undefined || branch === wanted || !isCastleSource(input, source))
    return undefined;
  return {
    severity: "critical",
    object,
    cause: object,
    message: `it tracks branch ${branch}, but castle.yaml specifies ${wanted}`,
    evidence: [
      `${object}: spec.ref.branch ${branch}, fetched ${revision ?? "nothing"}`,
      `castle.yaml: gitops.branch ${wanted}`,
    ],
    fix: addGitHint(input, manifest, `set the branch to ${wanted}`),
    command: patchCommand(input, manifest, { type: "merge", value: { spec: { ref: { branch: wanted } } } }),
  };
}

/** The user's own sources may track other repositories. */
function isCastleSource({ examination, manifests }: DoctorInput, { manifest }: FluxObject): boolean {
  if (examination === undefined || manifest.namespace !== FLUX_NAMESPACE) return false;
  return listComponents(examination.castle, keepsFlux(manifests)).includes(manifest.name);
}
