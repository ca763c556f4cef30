import type { Rule } from "../rule.ts";
import { secretUses, tlsSecrets } from "../../../manifests/read/objects/tls.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";

export const certificateName: Rule = {
  id: "certificate-name",
  title: "A certificate does not match the host that serves it",
  requiredKinds: ["Secret", "Ingress", "IngressRoute"],
  diagnose: (input) => {
    const secrets = tlsSecrets(input.manifests);
    return secretUses(input.manifests).flatMap(({ manifest, host, namespace, secret }) => {
      const found = secrets.find(
        (one) => one.manifest.namespace === namespace && one.manifest.name === secret,
      );
      if (found === undefined || found.certificate.checkHost(host) !== undefined) return [];
      const names = (found.certificate.subjectAltName ?? found.certificate.subject).replaceAll("DNS:", "");
      return {
        severity: "critical" as const,
        object: found.object,
        message: `${host} serves it, but it is for ${names}`,
        evidence: [
          `${objectName(manifest)}: host ${host}, secretName ${secret}`,
          `${found.object}: valid for ${names}, issued by ${found.certificate.issuer.replaceAll("\n", ", ")}`,
        ],
        fix: `get a certificate for ${host}; cert-manager requests one if the Secret is deleted`,
        command: kubectlCommand(input, `-n ${namespace} delete secret ${secret}`),
      };
    });
  },
};
