import { describeCertificates } from "../../../clients/kubernetes/certificate-progress.ts";
import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { findHolders } from "../address-holders.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";
import { describeWrongTarget } from "./site-name.ts";

/** The CA rejects the order, or the challenge never reaches the ingress. */
export const certificateStuck: Rule = {
  id: "certificate-stuck",
  title: "A certificate is not issued",
  requiredKinds: ["Certificate"],
  diagnose: (input) => {
    const bodies = (...kinds: readonly string[]) =>
      input.manifests.filter(({ kind }) => kinds.includes(kind)).map(({ body }) => body);
    // Files contain no certificate status.
    if (input.examination === undefined) return [];
    const certificates = describeCertificates({
      certificates: bodies("Certificate"),
      requests: bodies("CertificateRequest"),
      orders: bodies("Order"),
      challenges: bodies("Challenge"),
      issuers: bodies("ClusterIssuer", "Issuer"),
    });
    return certificates.flatMap((certificate): FindingBody | [] => {
      const { state, error, message, nextTry, namespace, name, hosts, secret } = certificate;
      if (state === "valid") return [];
      const why = hosts.flatMap((host) => explainChallenge(input, host));
      return {
        severity: "critical",
        object: `Certificate ${namespace}/${name}`,
        message: `${hosts.join(", ")} is ${state}: ${why[0] ?? error ?? message ?? "cert-manager gives no reason"}`,
        evidence: [
          ...(error === undefined ? [] : [`last order: ${error}`]),
          ...(message === undefined ? [] : [`cert-manager: ${message}`]),
          ...(nextTry === undefined ? [] : [`next attempt ${nextTry}`]),
          ...why,
        ],
        fix:
          why.length === 0
            ? "check what cert-manager is waiting for; an HTTP challenge must reach the ingress on port 80 of that host"
            : "correct the cause; cert-manager retries automatically",
        command: kubectlCommand(input, `-n ${namespace} describe certificate ${name}`),
        symptoms: [
          ...hosts.flatMap((host) => [`https://${host}/`, `TLS of ${host}`]),
          `Secret ${namespace}/${secret}`,
        ],
      };
    });
  },
};

/** Checks what an HTTP challenge depends on: DNS, ARP and port 80. */
function explainChallenge(input: DoctorInput, host: string): readonly string[] {
  const { examination } = input;
  if (examination === undefined || examination.lan.unreachable !== undefined) return [];
  const { castle, lan } = examination;
  const name = lan.names.find((one) => one.host === host);
  const astray =
    name === undefined || name.failed !== undefined ? undefined : describeWrongTarget(castle, name);
  const exposed = lan.exposedPorts.find(
    ({ port, pages }) => port === 80 || pages.some((page) => page.host === host),
  );
  return [
    ...(astray === undefined ? [] : [astray]),
    ...(exposed !== undefined && findHolders(input, exposed.address)?.length === 0
      ? [`no machine responds to ARP for ${exposed.address}`]
      : []),
    ...(exposed?.refused === undefined ? [] : [`${exposed.address}:${exposed.port}: ${exposed.refused}`]),
  ];
}
