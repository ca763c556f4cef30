import { X509Certificate } from "node:crypto";
import { Secrets } from "../../../clients/kubernetes/model/core.ts";
import { Ingresses, IngressRoutes } from "../../../clients/kubernetes/model/network.ts";
import { tryCall } from "../../../support/try-call.ts";
import { parseObject, selectObjects } from "./live-objects.ts";
import { type Manifest, objectName } from "./manifest.ts";

export interface TlsSecret {
  readonly manifest: Manifest;
  /** Secret NAMESPACE/NAME */
  readonly object: string;
  readonly certificate: X509Certificate;
}

/** The TLS Secrets that contain a readable certificate. */
export function tlsSecrets(manifests: readonly Manifest[]): readonly TlsSecret[] {
  return selectObjects(manifests, Secrets).flatMap(({ manifest, type, data }): TlsSecret[] => {
    const certificate = type === "kubernetes.io/tls" ? read(data["tls.crt"] ?? "") : undefined;
    if (certificate === undefined) return [];
    return [{ manifest, object: objectName(manifest), certificate }];
  });
}

function read(base64: string): X509Certificate | undefined {
  return tryCall(() => new X509Certificate(Buffer.from(base64, "base64")));
}

/** A host that serves a Secret's certificate. */
export interface SecretUse {
  /** The Ingress or IngressRoute. */
  readonly manifest: Manifest;
  readonly host: string;
  readonly namespace: string;
  readonly secret: string;
}

export function secretUses(manifests: readonly Manifest[]): readonly SecretUse[] {
  return manifests.flatMap((manifest): SecretUse[] => {
    const { kind, namespace } = manifest;
    if (kind === "Ingress") {
      const tls = parseObject(manifest, Ingresses)?.spec.tls ?? [];
      return tls.flatMap(({ secretName, hosts }) =>
        secretName === undefined
          ? []
          : hosts.map((host) => ({ manifest, host, namespace, secret: secretName })),
      );
    }

    const spec = parseObject(manifest, IngressRoutes)?.spec;
    const secret = spec?.tls?.secretName;
    if (spec === undefined || secret === undefined) return [];
    const hosts = spec.routes.flatMap(({ match }) => hostsOf(match));
    return [...new Set(hosts)].map((host) => ({ manifest, host, namespace, secret }));
  });
}

/** Host(`a`) || Host(`b`), or Host(`a`, `b`) in Traefik 2. */
function hostsOf(rule: string): readonly string[] {
  return [...rule.matchAll(/\bHost\(([^)]*)\)/g)].flatMap(([, names = ""]) =>
    [...names.matchAll(/[`"]([^`"]+)[`"]/g)].map(([, host = ""]) => host),
  );
}
