import { z } from "zod";

/** A daemon reads these once. When they change, it is replaced. */
export const uplinkShape = z.strictObject({
  internet: z.union([z.boolean(), z.literal("images")]),
  /** The value of CASTLE_LAB_UPSTREAMS. */
  upstreams: z.string(),
  /** The folder of pulled images, shared by all labs. */
  cache: z.string(),
  /** The folder that castle lab load fills. */
  loaded: z.string(),
  /** A hash of the variables that the daemon inherits for proxies, mirrors and certificates. */
  environment: z.string(),
});
export type UplinkSettings = Readonly<z.infer<typeof uplinkShape>>;
