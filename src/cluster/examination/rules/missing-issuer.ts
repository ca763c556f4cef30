import type { Rule } from "../rule.ts";
import { selectString } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { findIngressAnnotations } from "../references/annotations.ts";
import { checkFiles, readNamespace } from "../references/inventory.ts";
import { checkReference } from "../references/resolve.ts";
import { isTypo } from "../../../spec/nearest.ts";

const GROUP = "cert-manager.io";
const KINDS = ["ClusterIssuer", "Issuer"];

export const missingIssuer: Rule = {
  id: "missing-issuer",
  title: "A certificate refers to an issuer that is not defined",
  diagnose: checkFiles((inventory) =>
    inventory.objects.flatMap((from) =>
      listIssuerUses(from).flatMap(({ field, name, kind = "Issuer", group = GROUP }) => {
        // External issuers have their own kinds and scopes.
        if (name === undefined || group !== GROUP || !KINDS.some((one) => isTypo(one, kind))) return [];
        const namespace = selectString(from.body, "spec.targetNamespace") ?? readNamespace(from);
        return checkReference(inventory, {
          from,
          field,
          target: { kind, name, namespace: kind === "Issuer" ? namespace : undefined },
          similarKinds: KINDS,
          effect: "cert-manager cannot issue the certificate",
          suggest: (match) => {
            if (match.kind === "Issuer" && namespace !== undefined && match.namespace !== namespace)
              return `use an Issuer in namespace ${namespace}, or create a ClusterIssuer`;
            if (field === "spec.issuerRef") return `set kind: ${match.kind} in ${field}`;
            return `use the annotation ${GROUP}/${match.kind === "Issuer" ? "issuer" : "cluster-issuer"}`;
          },
        });
      }),
    ),
  ),
};

function listIssuerUses(manifest: Manifest) {
  if (manifest.apiVersion.startsWith(`${GROUP}/`)) {
    const [name, kind, group] = ["name", "kind", "group"].map((key) =>
      selectString(manifest.body, `spec.issuerRef.${key}`),
    );
    return [{ field: "spec.issuerRef", name, kind, group }];
  }
  // cert-manager ignores an Ingress without a TLS Secret.
  if (manifest.kind === "Ingress" && selectString(manifest.body, "spec.tls.secretName") === undefined)
    return [];
  const find = (key: string) => findIngressAnnotations(manifest, `${GROUP}/${key}`);
  return ["issuer", "cluster-issuer"].flatMap((key) =>
    find(key).map(({ path, text }) => ({
      field: path,
      name: text,
      kind: key === "issuer" ? find("issuer-kind")[0]?.text : "ClusterIssuer",
      group: find("issuer-group")[0]?.text,
    })),
  );
}
