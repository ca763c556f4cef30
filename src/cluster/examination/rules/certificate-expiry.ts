import type { Rule } from "../rule.ts";
import { secretUses, tlsSecrets } from "../../../manifests/read/objects/tls.ts";
import { describeExpiry } from "../certificate-lifetime.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";

/** Covers site certificates. `castle health` checks node and client certificates. */
export const certificateExpiry: Rule = {
  id: "certificate-expiry",
  title: "A certificate in the cluster has expired or expires soon",
  requiredKinds: ["Secret", "Ingress", "IngressRoute"],
  diagnose: (input) => {
    const { at, manifests } = input;
    if (at === undefined) return [];
    const uses = secretUses(manifests);
    return tlsSecrets(manifests).flatMap(({ manifest, object, certificate }) => {
      const [from, until] = [new Date(certificate.validFrom), new Date(certificate.validTo)];
      const ends = describeExpiry({ from, until }, at);
      if (ends === undefined) return [];
      const shown = uses.filter(
        ({ namespace, secret }) => namespace === manifest.namespace && secret === manifest.name,
      );
      return {
        severity: until <= at ? ("critical" as const) : ("warning" as const),
        object,
        message: ends,
        evidence: [
          `${object}: valid from ${from.toISOString()} to ${until.toISOString()}`,
          ...shown.map(({ manifest: by, host }) => `${objectName(by)} serves it for ${host}`),
        ],
        fix: "renew it; cert-manager renews its certificates after two thirds of their lifetime, or if the Secret is deleted",
        command: kubectlCommand(input, `-n ${manifest.namespace} delete secret ${manifest.name}`),
        symptoms: shown.map(({ host }) => `TLS of ${host}`),
      };
    });
  },
};
