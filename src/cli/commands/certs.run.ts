import type { CertificateState } from "../../cluster/platform/certificates/certificate-state.ts";
import { listCertificates } from "../../features/status/certificates.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { formatTable } from "../table.ts";

export const showCertificates = createClusterCommand(async (context) => {
  const { castle } = context;
  const { sites: certificates, own } = await listCertificates(context);
  return createResult({
    kind: "CastleCertificates",
    data: { castle: castle.name, certificates, own },
    text:
      certificates.length + own.length === 0
        ? `Cluster ${castle.name} has no certificates: castle.yaml has no ingress.tls or no sites, and nothing in the cluster requests one`
        : formatTable([
            ["HOST", "STATE", "ISSUER", "DAYS LEFT", ""],
            ...certificates.map((one) => toRow(one.host, one)),
            ...own.map((one) => toRow(one.hosts.join(", ") || one.secret, one)),
          ]),
    exit: [...certificates, ...own].some(({ state }) => state === "failed") ? 3 : 0,
  });
});

function toRow(
  host: string,
  { state, issuer, daysLeft, error, message, nextTry }: Omit<CertificateState, "host" | "site">,
): string[] {
  const problem = [error, nextTry === undefined ? undefined : `next attempt ${nextTry}`, message]
    .filter((part) => part !== undefined && part !== "")
    .join("; ");
  // Certificates of a private authority may be valid for a single day.
  const left = daysLeft === 0 ? "<1" : String(daysLeft ?? "-");
  return [host, state, issuer ?? "-", left, problem];
}
