import { z } from "zod";
import { ADD_ONS } from "../manifests/platform/component.ts";
import { adoptDocuments } from "./documents/adopt.ts";
import { appDocuments } from "./documents/apps.ts";
import { backupDocuments } from "./documents/backup.ts";
import { dashboardDocuments } from "./documents/dashboard.ts";
import { diffDocuments } from "./documents/diff.ts";
import { doctorDocuments } from "./documents/doctor.ts";
import { downDocuments } from "./documents/down.ts";
import { ghostDocuments } from "./documents/ghosts.ts";
import { labDocuments } from "./documents/lab.ts";
import { nodeChangeDocuments } from "./documents/moves.ts";
import { hostsInMaintenance, operateDocuments } from "./documents/operate.ts";
import { changePlan, CHANGE_KINDS, machineChange, nodePlan, valueFields } from "./documents/plan.ts";
import { platformDocuments, platformPlan, platformRaised, platformStatus } from "./documents/platform.ts";
import { publishDocuments } from "./documents/publish.ts";
import { secretDocuments } from "./documents/secrets.ts";
import { upgradeDocuments } from "./documents/upgrade.ts";
import { volumeDocuments } from "./documents/volumes.ts";

/**
 * All documents that `-o json` prints, each with the shape of its fields besides apiVersion and kind. Commands are
 * type-checked against these shapes, and docs/schemas/KIND.schema.json is generated from them.
 */

/** The first field of every document. */
export const API_VERSION = "castle.dev/v1alpha1";

const milliseconds = z.int().min(0).meta({ description: "Milliseconds" });
const role = z.enum(["controlplane", "worker"]);
const pool = z.string().meta({ description: "controlPlanes, workers, or a key of nodes.pools" });
const warning = z.object({ id: z.string().optional(), message: z.string(), hint: z.string().optional() });
const path = z.string().meta({ description: "Absolute path of a file" });

const partSet = z.enum(["machines", "vms", "cilium", "storage", "platform", ...ADD_ONS]);

const part = z.object({
  name: z.string(),
  version: z.string(),
  set: partSet,
  purpose: z.string(),
  state: z.enum(["whole", "missing", "broken"]),
  origin: z.enum(["built", "pulled"]).optional(),
  wanted: z
    .boolean()
    .meta({ description: "Parts of the requested sets, without those that are only built into others" }),
});

const unknown = z.array(z.string()).optional().meta({
  description:
    "Control planes that did not respond and are not known to be off, so the other fields may be incomplete",
});

const nodeStatus = z.object({
  name: z.string(),
  role,
  pool,
  address: z.string(),
  host: z.string(),
  machine: z.enum(["running", "stopped", "missing", "unknown"]),
  talos: z.string().meta({ description: "The Talos stage, or why it is unknown" }),
  talosVersion: z.string().optional(),
  etcd: z.enum(["leader", "voter", "learner"]).optional(),
  vip: z.boolean().meta({ description: "The node holds the VIP" }),
  kubernetes: z.enum(["ready", "not-ready", "missing", "unknown"]),
  kubeletVersion: z.string().optional(),
});

export const documents = {
  ...adoptDocuments,
  ...appDocuments,
  ...backupDocuments,
  ...dashboardDocuments,
  ...diffDocuments,
  ...doctorDocuments,
  ...ghostDocuments,
  ...labDocuments,
  ...nodeChangeDocuments,
  ...operateDocuments,
  ...platformDocuments,
  Error: z
    .object({
      code: z.string().meta({ description: "A stable error code, listed in docs/errors.md" }),
      message: z.string(),
      hint: z.string().optional().meta({ description: "The next command, or the change to make" }),
      details: z.looseObject({ plan: changePlan }).describe("Its other fields depend on the code"),
    })
    .meta({ description: "Why a command failed; every command may print it instead of its own document" }),
  SpecWritten: z.object({ file: path }).meta({ description: "castle init" }),
  Validation: z
    .object({
      castle: z.string().optional().meta({ description: "Absent if the file has only gitops and sites" }),
      nodes: z.array(
        z.object({
          name: z.string(),
          role,
          pool,
          address: z.string(),
          host: z.string(),
          vmid: z.int(),
          macs: z.array(z.string()).meta({ description: "One for each network card" }),
        }),
      ),
      sites: z
        .array(z.object({ name: z.string(), host: z.string(), image: z.string() }))
        .optional()
        .meta({ description: "For a file with only gitops and sites" }),
      faults: z
        .array(z.unknown())
        .meta({ description: "Always empty: an invalid configuration results in kind Error" }),
      warnings: z.array(warning),
      ...valueFields,
    })
    .meta({ description: "castle validate" }),
  CastlePlan: z
    .object({
      castle: z.string(),
      differs: z.boolean().meta({ description: "castle up would change something; exit code 3" }),
      ground: z.enum(["lab", "rack"]),
      labMissing: z.boolean().meta({ description: "The lab is not running: castle up would start it first" }),
      machines: z.object({
        creates: z.array(machineChange),
        updates: z.array(machineChange),
        replaces: z.array(machineChange),
        destroys: z.array(machineChange),
        adopts: z.array(machineChange),
        foreignDevices: z
          .array(z.object({ node: z.string(), key: z.string(), value: z.string() }))
          .meta({ description: "Devices that castle did not add and leaves alone, as Proxmox options" }),
        refusal: z.string().optional().meta({ description: "Why castle up will not do this" }),
      }),
      faults: z.array(z.object({ message: z.string(), hint: z.string() })).meta({
        description: "Hypervisor problems that would stop castle up, with the commands that fix them",
      }),
      nodes: z.array(nodePlan),
      podNetwork: z
        .array(z.string())
        .optional()
        .meta({ description: "The Cilium or network.bootstrap changes that castle up would apply" }),
      bootstrap: z
        .array(z.string())
        .optional()
        .meta({ description: "The charts and objects of bootstrap that castle up would apply" }),
      backupSchedule: z.enum(["install", "update", "resume", "remove"]).optional(),
      platform: platformPlan.optional().meta({ description: "With gitops: the repository" }),
      warnings: z.array(warning),
      notes: z
        .array(z.string())
        .meta({ description: "The cost of the components that castle adds, and how to disable them" }),
      standIns: z.array(z.string()).meta({ description: "What the lab only simulates" }),
    })
    .meta({ description: "castle plan" }),
  Rendered: z
    .object({ castle: z.string(), folder: path, files: z.array(z.string()), ...valueFields })
    .meta({ description: "castle render" }),
  CastleRaised: z
    .object({
      castle: z.string(),
      vip: z
        .string()
        .meta({ description: "The address of the API: the VIP or, without one, the control plane's" }),
      nodes: z.array(z.string()),
      recovery: z.array(z.string()).optional().meta({ description: "What to keep; listed once" }),
      milliseconds: z.object({
        machines: milliseconds,
        configured: milliseconds,
        api: milliseconds,
        ready: milliseconds,
        total: milliseconds.meta({
          description: "Until all etcd members vote and the command has finished",
        }),
        pages: milliseconds.optional().meta({ description: "Until every site was served over HTTPS" }),
      }),
      platform: platformRaised.optional().meta({ description: "With gitops" }),
      warnings: z.array(warning),
    })
    .meta({ description: "castle up and rebuild" }),
  CastleReset: z
    .object({
      castle: z.string(),
      nodes: z.array(z.object({ name: z.string(), outcome: z.enum(["wiped", "was empty", "no machine"]) })),
    })
    .meta({ description: "castle reset: every node is empty" }),
  ...downDocuments,
  CastleStatus: z
    .object({
      castle: z.string(),
      healthy: z.boolean(),
      maintenance: hostsInMaintenance.optional(),
      nodes: z.array(nodeStatus),
      etcd: z.object({ voters: z.array(z.string()), leader: z.string().optional(), unknown }),
      vip: z.object({
        address: z.string(),
        holder: z.string().optional(),
        unknown,
        off: z
          .literal(true)
          .optional()
          .meta({ description: "There is no VIP; the address is the control plane's" }),
      }),
      kubernetes: z
        .string()
        .optional()
        .meta({ description: "The API server's version; absent if it did not respond" }),
      podNetwork: z
        .object({ ready: z.int(), wanted: z.int() })
        .optional()
        .meta({ description: "The agents of a CNI other than flannel" }),
      platform: platformStatus.optional().meta({ description: "With gitops, if the API responds" }),
    })
    .meta({ description: "castle status" }),
  Kubeconfig: z
    .object({ file: path, lan: z.boolean() })
    .meta({ description: "castle kubeconfig: the file (mode 0600), not its content" }),
  Talosconfig: z
    .object({ file: path, lan: z.boolean() })
    .meta({ description: "castle talosconfig: the file (mode 0600), not its content" }),
  CastleLogin: z
    .object({
      castle: z.string(),
      store: z.string().meta({ description: "The source of the credentials" }),
      kubeconfig: path,
      talosconfig: path,
      answers: z.boolean().meta({ description: "The Kubernetes API accepted them" }),
    })
    .meta({ description: "castle login: the files (mode 0600), not their content" }),
  ...secretDocuments,
  CastleEvents: z
    .object({
      castle: z.string(),
      silent: z.array(z.string()).meta({ description: "Nodes that did not respond" }),
      events: z.array(
        z.object({
          at: z.string().meta({ description: "ISO 8601, UTC; nodes report whole seconds" }),
          from: z.string().meta({ description: "A node's name, or castle for the journal" }),
          type: z.string(),
          text: z.string(),
        }),
      ),
    })
    .meta({ description: "castle events" }),
  ...publishDocuments,
  ...upgradeDocuments,
  ...volumeDocuments,
  Parts: z
    .object({
      store: path,
      sets: z.array(partSet).meta({ description: "The requested sets" }),
      parts: z.array(part).meta({ description: "All parts of all sets" }),
    })
    .meta({ description: "castle parts list, build and verify" }),
  PartsPulled: z.object({ parts: z.array(z.string()) }).meta({ description: "castle parts pull" }),
  PartsExported: z
    .object({ file: path, bytes: z.int(), parts: z.array(z.string()) })
    .meta({ description: "castle parts export" }),
  PartsImported: z
    .object({ file: path, parts: z.array(z.string()) })
    .meta({ description: "castle parts import" }),
  PartsPruned: z
    .object({
      store: path,
      objects: z.int(),
      bytes: z.int().meta({ description: "Bytes that were freed" }),
      dryRun: z.literal(true).optional(),
    })
    .meta({ description: "castle parts prune" }),
} as const;

export type DocumentKind = keyof typeof documents;

type Frozen<T> = T extends readonly (infer Item)[]
  ? readonly Frozen<Item>[]
  : T extends object
    ? { readonly [K in keyof T]: Frozen<T[K]> }
    : T;

export type DocumentData<K extends DocumentKind> = Frozen<z.infer<(typeof documents)[K]>>;

/** The complete document of a kind. */
export function documentShape(kind: DocumentKind) {
  const shape: z.ZodObject = documents[kind];
  const { description } = shape.meta() ?? {};
  return z
    .strictObject({
      apiVersion: z.literal(API_VERSION),
      kind: z.literal(kind),
      ...shape.shape,
      ...(CHANGE_KINDS.has(kind) && { plan: changePlan }),
    })
    .meta({ title: kind, description });
}
