import { z } from "zod";

/** The worst first. `not ready` is about workloads and certificates, `failed` about Flux. */
export const APP_STATES = ["removing", "suspended", "failed", "not ready", "applying", "ready"] as const;

/** A Kustomization, a HelmRelease, or a Kustomization together with its only HelmRelease. */
export const appShape = z.object({
  /** Of its folder in PATH/apps, or else of the Flux object. */
  name: z.string(),
  /** The namespace of its workloads, or of the Flux object if it has none. */
  namespace: z.string(),
  platform: z.boolean(),
  /** Its folder in PATH/apps, from the root of the repository. */
  folder: z.string().optional(),
  objects: z.array(
    z.object({ kind: z.enum(["Kustomization", "HelmRelease"]), namespace: z.string(), name: z.string() }),
  ),
  /** CHART@VERSION, IMAGE:TAG, or the applied commit. */
  version: z.string().optional(),
  state: z.enum(APP_STATES),
  /** Why it is not ready. */
  message: z.string().optional(),
  /** URLs, then ADDRESS:PORT of load balancers. */
  addresses: z.array(z.string()),
});
export type App = z.infer<typeof appShape>;
