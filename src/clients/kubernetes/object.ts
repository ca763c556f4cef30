/** A Kubernetes object as plain data. */
export interface KubernetesObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string | undefined };
}

/** A display name, such as Deployment traefik/traefik. */
export function objectName({
  kind,
  metadata,
}: Partial<KubernetesObject> & Omit<KubernetesObject, "apiVersion">): string {
  return `${kind} ${metadata.namespace ? `${metadata.namespace}/` : ""}${metadata.name}`;
}
