import { CLUSTER_WIDE, defineKind } from "./kind.ts";

const API_VERSION = "admissionregistration.k8s.io/v1";

/** Kubernetes serves both from 1.30 on. */
export const Policies = defineKind(API_VERSION, "ValidatingAdmissionPolicy", {}, CLUSTER_WIDE);
export const Bindings = defineKind(API_VERSION, "ValidatingAdmissionPolicyBinding", {}, CLUSTER_WIDE);

type PolicyObject<Metadata> = Readonly<{
  apiVersion: string;
  kind: string;
  metadata: Metadata;
  spec: object;
}>;

/** A policy, and the binding that makes it deny requests. */
export function buildPolicy<Metadata extends { readonly name: string }>(
  metadata: Metadata,
  spec: object,
): readonly PolicyObject<Metadata>[] {
  return [
    { apiVersion: API_VERSION, kind: Policies.kind, metadata, spec },
    {
      apiVersion: API_VERSION,
      kind: Bindings.kind,
      metadata,
      spec: { policyName: metadata.name, validationActions: ["Deny"] },
    },
  ];
}
