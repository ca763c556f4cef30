import { z } from "zod";

/* The entry `handed-over-tags`: the tags that `castle leave` has removed from the machines. */

export const marksShape = z.array(
  z.object({ name: z.string(), vmid: z.int(), mac: z.string(), tags: z.array(z.string()) }),
);
