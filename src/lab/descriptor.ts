import { z } from "zod";
import type { Infer } from "../support/documents.ts";

/** Repositories are at INSIDE/NAME.git and OUTSIDE/NAME.git, and are created by the first request for them. */
export const gitShape = z.object({
  /** http://GATEWAY:3080, for what runs in the cluster. */
  inside: z.string(),
  /** http://127.0.0.1:PORT, for access from the host. */
  outside: z.string(),
  username: z.string(),
  token: z.string(),
  /** A separate login for the site repositories under sources/. */
  author: z.object({ username: z.string(), token: z.string() }),
});

export type LabGit = Infer<typeof gitShape>;

export const acmeShape = z.object({
  /** https://GATEWAY:14000/dir */
  directory: z.string(),
  /** The directory's TLS certificate in PEM, not the issuing CA. */
  certificate: z.string(),
  /**
   * The issuing roots in PEM, newest first. The server creates one on each start; certificates from earlier ones stay
   * valid.
   */
  roots: z.string(),
  /** Path of the server's log on this machine: one line "Added order" for each order. */
  log: z.string(),
});

export type LabAcme = Infer<typeof acmeShape>;

/**
 * What clients of a running lab need; written to the lab's state folder, mode 0600, because it holds the API token. All
 * addresses that start with 127.0.0.1 are on the machine's loopback, all others on the lab's LAN.
 */
export const descriptorShape = z.object({
  name: z.string(),
  pid: z.int(),
  /** The daemon's castle build, from `identifyProgram`. Daemons of the first release do not set it. */
  program: z.string().optional(),
  api: z.object({
    /** https://127.0.0.1:PORT, the Proxmox VE API. */
    endpoint: z.string(),
    /** user@realm!id=secret */
    token: z.string(),
    /** PEM of the certificate that the endpoint shows. */
    certificate: z.string(),
  }),
  hosts: z.array(z.string()),
  network: z.object({ cidr: z.string(), gateway: z.string() }),
  lan: z.object({
    /** Network namespace of the LAN, as `ip netns` names it. */
    namespace: z.string(),
    /** http://GATEWAY:5000, as nodes reach it. */
    registry: z.string(),
    /** http://GATEWAY:3000, as nodes reach it. */
    discovery: z.string(),
    dns: z.string(),
    /** Unix socket of the agent inside the LAN; see `lan/dial.ts` for its protocol. */
    socket: z.string(),
    /** Undefined until it is started on demand. */
    git: gitShape.optional(),
    /** Undefined until it is started on demand. */
    acme: acmeShape.optional(),
  }),
});

export type LabDescriptor = Infer<typeof descriptorShape>;
