import { z } from "zod";

const path = z.string().meta({ description: "Absolute path of a file" });

const labMachine = z.object({
  vmid: z.int(),
  name: z.string(),
  host: z.string(),
  state: z.enum(["running", "stopped"]),
  addresses: z.array(z.string()),
  accelerator: z.enum(["kvm", "tcg"]).optional().describe("Only for a virtual machine; tcg is emulation"),
});

/** JSON documents of `castle lab …`. */
export const labDocuments = {
  LabUp: z
    .object({
      lab: z.string(),
      endpoint: z.string(),
      environment: path.meta({ description: "Shell file with endpoint and token, mode 0600" }),
      certificate: path,
      machines: z.array(labMachine),
    })
    .meta({ description: "castle lab up" }),
  LabDown: z
    .object({
      lab: z.string(),
      kept: z.boolean().meta({ description: "Disks and settings were kept" }),
      keptVolumes: z.boolean().meta({ description: "Data disks were kept" }),
      dryRun: z.literal(true).optional(),
    })
    .meta({ description: "castle lab down" }),
  LabStatus: z
    .object({
      lab: z.string(),
      up: z.boolean(),
      pid: z.int().optional(),
      endpoint: z.string().optional(),
      network: z.object({ cidr: z.string(), gateway: z.string() }).optional(),
      hosts: z.array(z.string()),
      machines: z.array(labMachine),
      memory: z
        .number()
        .meta({ description: "Bytes used by the machines' cgroups, excluding inactive file cache" }),
      forwards: z.array(z.object({ name: z.string(), port: z.int() })),
      internet: z.union([z.boolean(), z.literal("images")]).optional(),
      imageCache: z.object({ folder: z.string(), bytes: z.number() }).optional(),
    })
    .meta({ description: "castle lab status" }),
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
    .meta({ description: "castle lab load" }),
  LabSource: z
    .object({
      site: z.string(),
      folder: path.meta({ description: "Absolute path of the work tree" }),
      remote: z.string(),
      commit: z.string(),
      made: z.boolean().meta({ description: "False if the repository already existed and was not changed" }),
      pushed: z.boolean().meta({ description: "False if the lab's Git server already had the branch" }),
    })
    .meta({ description: "castle lab source" }),
  LabManifests: z
    .object({
      castle: z.string(),
      folder: path.meta({ description: "Absolute path of the work tree" }),
      remote: z.string(),
      made: z.boolean().meta({ description: "False if the clone already existed and was not changed" }),
    })
    .meta({ description: "castle lab manifests" }),
  LabLog: z
    .object({ lab: z.string(), machine: z.string(), text: z.string() })
    .meta({ description: "castle lab logs" }),
  LabPower: z
    .object({ lab: z.string(), machine: z.string(), action: z.enum(["on", "off", "cut"]) })
    .meta({ description: "castle lab power" }),
} as const;
