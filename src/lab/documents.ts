import { z } from "zod";
import { machineShape } from "./daemon/control-protocol.ts";
import { type Infer, path } from "../support/documents.ts";

export const labDocuments = {
  LabUp: z
    .object({
      lab: z.string(),
      endpoint: z.string(),
      environment: path.describe("Shell file with endpoint and token, mode 0600"),
      certificate: path,
      machines: z.array(machineShape),
    })
    .describe("castle lab up"),
  LabDown: z
    .object({
      lab: z.string(),
      kept: z.boolean().describe("Disks and settings were kept"),
      keptVolumes: z.boolean().describe("Data disks were kept"),
      dryRun: z.literal(true).optional(),
    })
    .describe("castle lab down"),
  LabStatus: z
    .object({
      lab: z.string(),
      up: z.boolean(),
      pid: z.int().optional(),
      endpoint: z.string().optional(),
      network: z.object({ cidr: z.string(), gateway: z.string() }).optional(),
      hosts: z.array(z.string()),
      machines: z.array(machineShape),
      memory: z.number().describe("Bytes used by the machines' cgroups, excluding inactive file cache"),
      forwards: z.array(z.object({ name: z.string(), port: z.int() })),
      internet: z.union([z.boolean(), z.literal("images")]).optional(),
      imageCache: z.object({ folder: z.string(), bytes: z.number() }).optional(),
    })
    .describe("castle lab status"),
  LabLoad: z
    .object({
      lab: z.string(),
      dryRun: z.boolean(),
      images: z.array(
        z.object({
          name: z.string(),
          digest: z.string(),
          change: z.enum(["added", "replaced", "unchanged"]),
        }),
      ),
    })
    .describe("castle lab load"),
  LabSource: z
    .object({
      site: z.string(),
      folder: path.describe("Absolute path of the work tree"),
      remote: z.string(),
      commit: z.string(),
      made: z.boolean().describe("False if the repository already existed and was not changed"),
      pushed: z.boolean().describe("False if the lab's Git server already had the branch"),
    })
    .describe("castle lab source"),
  LabManifests: z
    .object({
      castle: z.string(),
      folder: path.describe("Absolute path of the work tree"),
      remote: z.string(),
      made: z.boolean().describe("False if the clone already existed and was not changed"),
    })
    .describe("castle lab manifests"),
  LabLog: z.object({ lab: z.string(), machine: z.string(), text: z.string() }).describe("castle lab logs"),
  LabPower: z
    .object({ lab: z.string(), machine: z.string(), action: z.enum(["on", "off", "cut"]) })
    .describe("castle lab power"),
};

export type LoadedImage = Infer<typeof labDocuments.LabLoad>["images"][number];
