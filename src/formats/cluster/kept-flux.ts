import { z } from "zod";

/** In the GitOps repository: the Flux installation that castle has found, and keeps. */
export const keptFluxShape = z.object({ trees: z.array(z.string()), root: z.string().optional() });
