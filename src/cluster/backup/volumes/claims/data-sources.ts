import { z } from "zod";
import type { SavedClaim } from "../../../../formats/backup/contents.ts";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import type { Report } from "../../../../support/journal/step.ts";
import { quoteMessage } from "../../../../support/quote.ts";
import { formatClaim } from "../../../../manifests/platform/storage/layout.ts";
import { DROPPED_SOURCE_ANNOTATION } from "../../../../formats/kubernetes-keys.ts";

type Definition = SavedClaim["claim"];

const FLUX_OWNER = "kustomize.toolkit.fluxcd.io/name";
/** With "disabled", Flux leaves the object alone. Otherwise it fails on the immutable field, or deletes the claim if it has `force`. */
const FLUX_RECONCILE = "kustomize.toolkit.fluxcd.io/reconcile";

const sourceShape = z.object({ apiGroup: z.string().nullish(), kind: z.string(), name: z.string() });

export interface DataSource {
  readonly name: string;
  readonly isPopulator: boolean;
}

/** A populator, such as VolSync, has its data outside the cluster. A snapshot or a cloned claim is gone with the cluster. */
export function findSource({ spec }: Definition): DataSource | undefined {
  const source = sourceShape.safeParse(spec["dataSourceRef"] ?? spec["dataSource"]).data;
  if (source === undefined) return undefined;
  const isPopulator = !["", "snapshot.storage.k8s.io"].includes(source.apiGroup ?? "");
  return { name: quoteMessage(`${source.kind} ${source.name}`), isPopulator };
}

/** Returns the claim without its data source, so that it gets an empty volume. */
export function dropSource(claim: Definition): Definition {
  const { metadata, spec } = claim;
  const source = findSource(claim);
  if (source === undefined) return claim;
  return ignoreInFlux({
    metadata: {
      ...metadata,
      annotations: { ...metadata.annotations, [DROPPED_SOURCE_ANNOTATION]: source.name },
    },
    spec: { ...spec, dataSource: undefined, dataSourceRef: undefined },
  });
}

/** For a claim whose immutable fields no longer match its manifest. */
export function ignoreInFlux({ metadata, spec }: Definition): Definition {
  const guard = FLUX_OWNER in metadata.labels ? { [FLUX_RECONCILE]: "disabled" } : {};
  return { metadata: { ...metadata, annotations: { ...metadata.annotations, ...guard } }, spec };
}

/** Like `dropSource`, but keeps a source that is a populator. */
export function keepPopulator(claim: Definition): Definition {
  return findSource(claim)?.isPopulator === true ? claim : dropSource(claim);
}

/** For a plan that restores the claim. @param overwrites the backup also replaces a populator's files */
export function describeSource({ claim, place }: SavedClaim, overwrites: boolean): readonly string[] {
  const [source, name] = [findSource(claim), formatClaim(claim.metadata)];
  if (source === undefined || place === "external" || (source.isPopulator && overwrites)) return [];
  return [
    source.isPopulator
      ? `If ${name} needs a new volume, the ${source.name} fills it. castle keeps those files, and restores its backup only if there are none.`
      : `If ${name} needs a new volume, castle creates the claim without its source, the ${source.name}. Remove dataSource and dataSourceRef from its manifest first, because Kubernetes rejects a change of these fields.`,
  ];
}

/** Warns if castle has dropped the claim's source, which its manifest may still have. */
export function warnOfDroppedSource(report: Report, { metadata }: Definition): void {
  const { namespace, name, labels, annotations } = metadata;
  const source = annotations[DROPPED_SOURCE_ANNOTATION];
  // CloudNativePG does not apply the spec of its claims again.
  if (source === undefined || "cnpg.io/cluster" in labels) return;
  const isIgnored = annotations[FLUX_RECONCILE] === "disabled";
  const risk = isIgnored
    ? "Flux ignores the claim for now, because it would fail on a manifest with that source, or replace the claim and lose its data"
    : "A manifest or chart with that source fails to apply, and a tool that then replaces or uninstalls the claim deletes its data";
  report({
    type: "warning",
    message: `${formatClaim(metadata)} was created without its source, the ${quoteMessage(source)}. ${risk}`,
    hint: `remove dataSource and dataSourceRef from its manifest or values. Once that change is applied, run: castle kubectl -- -n ${namespace} annotate pvc ${name} ${DROPPED_SOURCE_ANNOTATION}-${isIgnored ? ` ${FLUX_RECONCILE}-` : ""}`,
  });
}

/** For a claim that has got no volume. @throws CastleError volume/not-mounted if it waits for a populator */
export function assertPopulated(claim: Definition, cause: CastleError): void {
  const source = findSource(claim);
  if (source?.isPopulator === true)
    throw new CastleError("volume/not-mounted", {
      message: `The ${source.name} has not filled its volume. ${cause.message}`,
      cause,
    });
}

/** Warns if a populator has filled the claim's new volume, so that castle's backup was not restored. */
export function warnOfPopulated(report: Report, claim: Definition, volume: string): void {
  const [source, name] = [findSource(claim), formatClaim(claim.metadata)];
  if (source?.isPopulator !== true || volume === claim.spec.volumeName) return;
  report({
    type: "warning",
    message: `${name} has the files of its ${source.name}, which may be older or newer than castle's backup`,
    hint: `to replace them with castle's backup: castle volumes restore ${name}`,
  });
}
