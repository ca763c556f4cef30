import { z } from "zod";
import { CLUSTER_WIDE, defineKind, type ObjectOf } from "./kind.ts";
import { conditions, listOf, struct, text, timestamp } from "./meta.ts";

const API_VERSION = "cert-manager.io/v1";
const issuerRef = struct({ name: text, kind: z.string().default("Issuer") });

export const Certificates = defineKind(API_VERSION, "Certificate", {
  spec: struct({ secretName: text, dnsNames: listOf(z.string()), issuerRef }),
  status: struct({
    conditions,
    notAfter: timestamp,
    lastFailureTime: timestamp,
    failedIssuanceAttempts: z.number().default(1),
  }),
});
export type Certificate = ObjectOf<typeof Certificates>;

const conditioned = { status: struct({ conditions }) };
export const CertificateRequests = defineKind(API_VERSION, "CertificateRequest", {
  spec: struct({ issuerRef }),
  ...conditioned,
});
export const Issuers = defineKind(API_VERSION, "Issuer", conditioned);
export const ClusterIssuers = defineKind(API_VERSION, "ClusterIssuer", conditioned, CLUSTER_WIDE);

const acmeFields = {
  spec: struct({ dnsName: text, dnsNames: listOf(z.string()), issuerRef }),
  status: struct({ state: text, reason: text }),
};
export const Orders = defineKind(`acme.${API_VERSION}`, "Order", acmeFields);
export const Challenges = defineKind(`acme.${API_VERSION}`, "Challenge", acmeFields);
