import { z } from "zod";

export const siteCertificateShape = z.object({
  host: z.string(),
  /** The address of the ACME directory that issued it. */
  directory: z.string(),
  /** PEM, leaf certificate first. */
  chain: z.string(),
  /** PEM. */
  key: z.string(),
  /**
   * PEM of the authority's roots if they are not publicly known: a lab's authority is deleted with its lab, but a
   * certificate may remain.
   */
  roots: z.string().optional(),
});
