import { FLUX_KINDS, type FluxKind } from "../flux/model.ts";
import { listPath } from "../kubernetes/model/kind.ts";

export { revisionCommit } from "../flux/model.ts";

/** The path of all objects of a kind. */
export function fluxListPath(kind: FluxKind): string {
  return listPath(FLUX_KINDS[kind]);
}
