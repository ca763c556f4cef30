import type { DoctorInput } from "./rule.ts";
import type { Examination } from "./examination.ts";
import type { ClusterObjects } from "../../manifests/read/objects/cluster-objects.ts";

/** The input for a running cluster. If its Kubernetes API does not respond, node data may still be available. */
export function createDoctorInput(
  objects: ClusterObjects | { readonly unreachable: string },
  examination: Examination | undefined,
  at = examination?.at,
): DoctorInput {
  return {
    manifests: objects.unreachable === undefined ? objects.objects : [],
    others: [],
    ...(at === undefined ? {} : { at }),
    ...(objects.unreachable === undefined ? { unread: objects.unread, details: objects.details } : {}),
    ...(examination === undefined ? {} : { examination, castle: examination.castle }),
  };
}
