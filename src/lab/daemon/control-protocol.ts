import { z } from "zod";
import { acmeShape, gitShape } from "../descriptor.ts";
import { diskImageShape, systemShape } from "../../formats/lab-settings.ts";

/*
 * The protocol between castle and the lab's daemon for all that a Proxmox API does not have: HTTP with JSON bodies over
 * a unix socket in the lab's run folder (mode 0600). POST /OPERATION, 200 with the result, or 400 with {code, message,
 * hint}.
 */

const imageShape = z.object({ repository: z.string(), tag: z.string(), layout: z.string() });

const target = z.object({ address: z.string(), port: z.int().min(1).max(65_535) });

export const machineShape = z.object({
  vmid: z.int(),
  name: z.string(),
  host: z.string(),
  state: z.enum(["running", "stopped"]),
  addresses: z.array(z.string()),
  accelerator: z.enum(["kvm", "tcg"]).optional().describe("Only for a virtual machine; tcg is emulation"),
});
export type LabMachine = z.infer<typeof machineShape>;

/** A site behind the cluster's ingress. */
export const proxiedSiteShape = z.object({
  /** Names it in the browser: NAME.localhost. */
  name: z.string(),
  /** Its real host, as in the ingress and its certificate. */
  host: z.string(),
  /** The ingress' address on the LAN. */
  address: z.string(),
  /** Whether to use HTTPS. Without certificates, the ingress serves the site only on port 80. */
  secure: z.boolean(),
});
export type ProxiedSite = Readonly<z.infer<typeof proxiedSiteShape>>;

function defineOperation<Request extends z.ZodRawShape, Answer extends z.ZodRawShape>(
  request: Request,
  answer: Answer,
) {
  return { request: z.object(request), answer: z.object(answer) };
}

/** Each with the fields of its request, and those of its answer. */
const operations = {
  /** Machines, memory (bytes: machines' cgroups less inactive file cache) and forwards of the lab. */
  status: defineOperation(
    {},
    {
      name: z.string(),
      pid: z.int(),
      machines: z.array(machineShape),
      memory: z.number(),
      forwards: z.array(z.object({ name: z.string(), port: z.int() })),
    },
  ),
  /** The machines whose console shows a fatal error since they were last powered on. */
  crashes: defineOperation({}, { machines: z.array(machineShape.extend({ error: z.string() })) }),
  /** Forwards a port on 127.0.0.1 to the first of the targets that accepts; the same name keeps its port. */
  forward: defineOperation(
    { name: z.string(), targets: z.array(target).min(1) },
    { host: z.string(), port: z.int() },
  ),
  /** The URL under which pods reach a server that the host reaches under this one. */
  relay: defineOperation({ endpoint: z.url() }, { endpoint: z.string() }),
  /** Serves these sites, NAME.localhost each, and the earlier ones on a port of 127.0.0.1; it keeps its port. */
  sites: defineOperation({ sites: z.array(proxiedSiteShape).min(1) }, { port: z.int() }),
  /** `off` shuts the machine down and cuts the power after 60 s; `cut` cuts it immediately. */
  power: defineOperation({ vmid: z.int(), action: z.enum(["on", "off", "cut"]) }, {}),
  /** Disconnects or reconnects a machine's network. */
  link: defineOperation({ vmid: z.int(), up: z.boolean() }, {}),
  /** Whether a machine on the LAN answers ARP for an address. */
  probe: defineOperation({ address: z.string() }, { present: z.boolean(), mac: z.string().optional() }),
  /** Names that the LAN's DNS answers for. */
  hosts: defineOperation({ records: z.record(z.string(), z.string()) }, {}),
  /**
   * Starts the LAN's on-demand services and returns their addresses. Running services are kept, and the next daemon
   * restarts them. `pebble` is the path of the ACME server; it defaults to the last one used.
   */
  services: defineOperation(
    {
      git: z.boolean().optional(),
      /** `add` issues a new token for the cluster's repositories, and `drop` revokes the previous one. */
      gitToken: z.enum(["add", "drop"]).optional(),
      acme: z.boolean().optional(),
      pebble: z.string().optional(),
      /** PEM: the roots of earlier labs' ACME servers, for clients that visit sites certified by them. */
      roots: z.string().optional(),
    },
    { git: gitShape.optional(), acme: acmeShape.optional() },
  ),
  /** Adds images to the lab's registry. Idempotent. */
  images: defineOperation({ images: z.array(imageShape) }, {}),
  /** Adds disk images for virtual machines, and replaces those with the same names. */
  disks: defineOperation({ disks: z.array(diskImageShape) }, {}),
  /** Adds a Talos version and its images, and makes it the default for new machines. */
  system: defineOperation({ system: systemShape, images: z.array(imageShape) }, {}),
  /** Installs one of the lab's Talos versions alongside the running one. The machine boots it on its next start. */
  install: defineOperation({ vmid: z.int(), version: z.string(), guestAgent: z.boolean().optional() }, {}),
  /** Restarts a machine, forcing it off if it does not shut down within 60 s. */
  restart: defineOperation({ vmid: z.int() }, {}),
  /** Restarts a machine with its previous Talos version. */
  rollback: defineOperation({ vmid: z.int() }, { version: z.string() }),
  /** Powers off all machines, then stops the LAN's services and the daemon. The caller removes the rest. */
  stop: defineOperation({}, {}),
} as const;

type Operations = typeof operations;
export type Operation = keyof Operations;
export type OperationRequest<O extends Operation> = z.infer<Operations[O]["request"]>;
export type OperationResponse<O extends Operation> = z.infer<Operations[O]["answer"]>;

/** The same schemas, typed for lookup by operation name. */
export const operationShapes: {
  readonly [O in Operation]: {
    readonly request: z.ZodType<OperationRequest<O>>;
    readonly answer: z.ZodType<OperationResponse<O>>;
  };
} = operations;
