import { z } from "zod";

/* An entry `certificate-…` for a certificate of the user's own applications. */

export const workloadCertificateShape = z.object({
  namespace: z.string(),
  secret: z.string(),
  issuer: z.string(),
  chain: z.string(),
  key: z.string(),
  roots: z.string().optional(),
});
export type WorkloadCertificate = z.infer<typeof workloadCertificateShape>;
