import { z } from "zod";

/** An observation about a cluster. It is valid until the next fact with the same subject. */
export const factShape = z.object({
  /** ISO 8601 */
  at: z.string(),
  kind: z.enum(["leader", "vip", "api", "power", "boot", "release", "finding"]),
  /** A node, a site, or what a finding is about. */
  object: z.string(),
  /** Empty for a resolved finding. */
  value: z.string(),
  /** The finding's message. */
  text: z.string().optional(),
  /** The check that found it. */
  check: z.string().optional(),
});
export type Fact = Readonly<z.infer<typeof factShape>>;

export const historyShape = z.object({
  facts: z.array(factShape),
  /** Minutes since 1970. Each line has one value per minute, which avoids repeating its name. */
  minutes: z.array(z.int()),
  lines: z.record(z.string(), z.array(z.number().nullable())),
});
