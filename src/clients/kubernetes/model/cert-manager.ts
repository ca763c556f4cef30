import { z } from "zod";
import { CLUSTER_WIDE, defineKind, type ObjectOf } from "./kind.ts";
import { conditions, listOf, text, timestamp } from "./meta.ts";

const API_VERSION = "cert-manager.io/v1";
const issuerRef = z.object({ name: text, kind: z.string().default("Issuer") }).prefault({});

export const Certificates = defineKind(API_VERSION, "Certificate", {
  spec: z.object({ secretName: text, dnsNames: listOf(z.string()), issuerRef }).prefault({}),
  status: z
    .object({
      conditions,
      notAfter: timestamp,
      lastFailureTime: timestamp,
      failedIssuanceAttempts: z.number().default(1),
    })
    .prefault({}),
});
export type Certificate = ObjectOf<typeof Certificates>;

const conditioned = { status: z.object({ conditions }).prefault({}) };
export const CertificateRequests = defineKind(API_VERSION, "CertificateRequest", {
  spec: z.object({ issuerRef }).prefault({}),
  ...conditioned,
});
export const Issuers = defineKind(API_VERSION, "Issuer", conditioned);
export const ClusterIssuers = defineKind(API_VERSION, "ClusterIssuer", conditioned, CLUSTER_WIDE);

const acmeFields = {
  spec: z.object({ dnsName: text, dnsNames: listOf(z.string()), issuerRef }).prefault({}),
  status: z.object({ state: text, reason: text }).prefault({}),
};
export const Orders = defineKind(`acme.${API_VERSION}`, "Order", acmeFields);
export const Challenges = defineKind(`acme.${API_VERSION}`, "Challenge", acmeFields);
