import { z } from "zod";
import { ADD_ONS } from "../manifests/platform/component.ts";
import { path } from "../support/documents.ts";

const partSet = z.enum(["machines", "vms", "cilium", "storage", "platform", ...ADD_ONS]);

const part = z.object({
  name: z.string(),
  version: z.string(),
  set: partSet,
  purpose: z.string(),
  state: z.enum(["whole", "missing", "broken"]),
  origin: z.enum(["built", "pulled"]).optional(),
  wanted: z.boolean().describe("Parts of the requested sets, without those that are only built into others"),
});

export const partsDocuments = {
  Parts: z
    .object({
      store: path,
      sets: z.array(partSet).describe("The requested sets"),
      parts: z.array(part).describe("All parts of all sets"),
    })
    .describe("castle parts list, build and verify"),
  PartsPulled: z.object({ parts: z.array(z.string()) }).describe("castle parts pull"),
  PartsExported: z
    .object({ file: path, bytes: z.int(), parts: z.array(z.string()) })
    .describe("castle parts export"),
  PartsImported: z.object({ file: path, parts: z.array(z.string()) }).describe("castle parts import"),
  PartsPruned: z
    .object({
      store: path,
      objects: z.int(),
      bytes: z.int().describe("Bytes that were freed"),
      dryRun: z.literal(true).optional(),
    })
    .describe("castle parts prune"),
};
