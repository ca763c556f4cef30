import { z } from "zod";

/* .castle/NAME/proxmox-hosts.json */

export const KnownHost = z.object({
  name: z.string(),
  address: z.union([z.ipv4(), z.ipv6()]),
  port: z.int().min(1).max(65_535),
  /** SHA-256 of its certificate, AA:BB:… */
  fingerprint: z.string(),
});

/** Where a host of the Proxmox cluster serves the API, as the endpoint reported it. */
export type KnownHost = z.infer<typeof KnownHost>;

export const HostsFile = z.object({ source: z.string(), hosts: z.array(KnownHost) });
