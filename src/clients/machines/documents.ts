import { z } from "zod";

export const values = z
  .array(z.object({ name: z.string(), from: z.string(), to: z.string() }))
  .describe("Each setting that differs, with its old and new value");

export const machineChange = z.object({
  address: z.string().describe("The Terraform resource address"),
  title: z.string(),
  attributes: z
    .array(z.string())
    .describe(
      "The provider's attributes that differ or force a replacement, sorted. Empty for a new resource",
    ),
  values,
  restarts: z.boolean().describe("The change restarts the machine"),
});

export const extraDisks = z
  .array(
    z.object({
      node: z.string(),
      volume: z.string(),
      key: z
        .string()
        .optional()
        .describe("The Proxmox option that refers to it, if any, for example scsi1 or unused0"),
    }),
  )
  .describe("Additional disks that are destroyed with their machines");
