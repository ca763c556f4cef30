import { z } from "zod";

/* The last rotation of a cluster's secrets, as JSON in the comment of a resource pool. */

/*
 * Each step of a rotation raises the store's generation, and records it on the hypervisor. There, it can be read without
 * the cluster's credentials, while the nodes are off, and after they were deleted.
 */

export const rotationNoteShape = z.object({
  generation: z.int(),
  authority: z.int(),
  command: z.string(),
  at: z.string(),
  clusters: z.array(z.string()),
});
