import { z } from "zod";

export const quorumStatus = z.object({
  voters: z.int(),
  healthy: z.int(),
  quorum: z.int().describe("Votes needed for a majority: (voters / 2) + 1, rounded down"),
  tolerance: z.int().describe("Number of healthy voters that can fail; if negative, the number missing"),
});
