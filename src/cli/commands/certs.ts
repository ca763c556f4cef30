import { defineCommand } from "../define-command.ts";
import { clusterFlags } from "../flags.ts";

export const certsCommand = defineCommand({
  brief: "List certificates with their issuer, state and expiry",
  fullDescription:
    "Lists the certificates of the sites and those that your workloads requested from cert-manager. A certificate is pending, valid or failed. A pending certificate shows what its order is waiting for, and a failed one shows the certificate authority's error. Exit code 3 if any has failed.",
  flags: clusterFlags,
  loader: async () => (await import("./certs.run.ts")).showCertificates,
});
