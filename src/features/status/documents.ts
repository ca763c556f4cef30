import { z } from "zod";
import type { Infer } from "../../support/documents.ts";
import { castleStatus } from "../../cluster/examination/status/documents.ts";

const issuedCertificate = {
  secret: z.string().describe("namespace/name"),
  state: z.enum(["pending", "valid", "failed"]),
  issuer: z.string().optional(),
  notAfter: z.string().optional(),
  daysLeft: z.int().optional(),
  message: z.string().optional().describe("The reason for the wait"),
  error: z.string().optional().describe("The error of the last order, including its challenge's error"),
  nextTry: z.string().optional(),
};

export const statusDocuments = {
  CastleStatus: castleStatus,
  CastleEvents: z
    .object({
      castle: z.string(),
      silent: z.array(z.string()).describe("Nodes that did not respond"),
      events: z.array(
        z.object({
          at: z.string().describe("ISO 8601, UTC; nodes report whole seconds"),
          from: z.string().describe("A node's name, or castle for the journal"),
          type: z.string(),
          text: z.string(),
        }),
      ),
    })
    .describe("castle events"),
  CastleCertificates: z
    .object({
      castle: z.string(),
      certificates: z.array(z.object({ site: z.string(), host: z.string(), ...issuedCertificate })),
      own: z
        .array(z.object({ hosts: z.array(z.string()), ...issuedCertificate }))
        .describe("Certificates that other workloads requested from cert-manager"),
    })
    .describe("castle certs; exit code 3 if one failed"),
};

/** An event of a cluster, reported by a node or by a run of castle itself. */
export type CastleEvent = Infer<typeof statusDocuments.CastleEvents>["events"][number];
