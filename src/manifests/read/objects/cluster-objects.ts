import type { Manifest } from "./manifest.ts";

/** The kinds that are read from a cluster. Rules list them in `requiredKinds`. */
export type ObjectKind =
  | "APIService"
  | "Certificate"
  | "CertificateRequest"
  | "Challenge"
  | "ClusterIssuer"
  | "CronJob"
  | "DaemonSet"
  | "Deployment"
  | "EndpointSlice"
  | "Event"
  | "Gateway"
  | "GitRepository"
  | "HTTPRoute"
  | "HelmChart"
  | "HelmRelease"
  | "HelmRepository"
  | "IPAddressPool"
  | "Ingress"
  | "IngressRoute"
  | "Job"
  | "Kustomization"
  | "L2Advertisement"
  | "Issuer"
  | "Lease"
  | "MutatingWebhookConfiguration"
  | "Namespace"
  | "Node"
  | "OCIRepository"
  | "Order"
  | "PersistentVolumeClaim"
  | "Pod"
  | "ReferenceGrant"
  | "Secret"
  | "Service"
  | "StatefulSet"
  | "StorageClass"
  | "ValidatingWebhookConfiguration";

/** The objects of a cluster. */
export interface ClusterObjects {
  readonly unreachable?: never;
  /** With the leading v. */
  readonly version: string;
  readonly objects: readonly Manifest[];
  /** Kinds that the API did not return, with the error. */
  readonly unread: ReadonlyMap<ObjectKind, string>;
  /** Only read for a diagnosis. */
  readonly details?: PodDetails;
}

/** Details about failing pods. Anything unreadable has no entry. */
export interface PodDetails {
  /** The keys of Secrets and ConfigMaps, by KIND NAMESPACE/NAME. */
  readonly keys: ReadonlyMap<string, readonly string[] | "absent">;
  /** The last log lines, masked, by crash key. */
  readonly logs: ReadonlyMap<string, readonly string[]>;
}
