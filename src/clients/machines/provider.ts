import type { Report } from "../../support/journal/step.ts";
import type { SecretStore } from "../secrets/store.ts";
import type { ReplacedNode } from "../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import type { LockBackend } from "../../support/lock-backend.ts";
import type { AdoptedDisk, ExtraDisk, StoredDisk } from "./disks.ts";
import type {
  MachineDifferences,
  MachineProblem,
  PlanSummary,
  PreflightFault,
  ResourceChange,
} from "./plan.ts";
import type { TerraformProgram } from "./terraform-program.ts";
import type { TalosClient } from "../talos/client.ts";
import type { NodeOwnership } from "../talos/node-ownership.ts";

/** What every call of a provider gets. The spec has only the nodes of that provider. */
export interface MachineQuery {
  readonly castle: Castle;
  readonly signal: AbortSignal;
  /** Where a provider records what new machines inherit. */
  readonly store?: Pick<SecretStore, "get" | "put">;
}

export interface MachineRun extends MachineQuery {
  readonly report: Report;
  readonly home: StateFolder;
  readonly programs: {
    readonly terraform: TerraformProgram;
    /** Path of a Terraform CLI configuration that names a mirror with Terraform's provider. */
    readonly terraformConfig?: string | undefined;
  };
  /** Supplies the Talos images, which then do not come from the Image Factory. */
  readonly provideImages?: (() => Promise<void>) | undefined;
}

export interface StateFolder {
  readonly terraform: string;
}

export interface Machine {
  readonly vmid: number;
  readonly host: string;
  readonly name: string;
  readonly tags: readonly string[];
}

/** castle's tags on a machine, which its ID and MAC address identify. */
export interface MachineMark extends Omit<Machine, "host"> {
  readonly mac: string;
}

/** The host on which a machine was created; it may have been migrated since. Without a host, it is looked up. */
export type MachinePlace = Pick<Machine, "vmid"> & Partial<Pick<Machine, "host">>;

/** `unknown`: its host does not respond, or the provider cannot tell. */
export type MachinePower = "running" | "stopped" | "missing" | "unknown";

export interface MachineUsage {
  readonly power: MachinePower;
  readonly load?: { readonly processors: number; readonly memory: number; readonly totalMemory: number };
}

export interface ShutdownOptions {
  /** Asks the guest to shut down. */
  readonly askGuest: () => Promise<unknown>;
  /** Milliseconds that the guest may take. */
  readonly timeout: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Who manages a node's machine. A provider lists, restarts, shuts down and discards machines. How
 * Talos runs on a machine, and who provides DNS, Git and a registry, is not its concern.
 */
export interface MachineProvider extends ManagedMachines {
  /** Restarts the machine gracefully: Talos releases the VIP and stops etcd first. */
  restart(run: MachineRun, node: CastleNode, options: RestartOptions): Promise<void>;
  /** Reports a failure instead of throwing it. @param timeout milliseconds until the power is cut, if that is possible */
  shutDown(
    query: MachineQuery,
    node: CastleNode,
    guest: Guest | undefined,
    timeout: number,
  ): Promise<ShutdownResult>;
  /** Makes sure that the machine is found again after a wipe. @throws CastleError infra/plan-refused */
  prepareWipe?(query: MachineQuery, node: CastleNode, guest: Guest): Promise<void>;
  /** Deletes the machine of a node that has left the cluster, or else wipes it. It reports a step of its own. */
  discard(run: MachineRun, node: CastleNode, options: DiscardOptions): Promise<void>;
}

/** Talos on a machine. */
export interface Guest {
  readonly client: TalosClient;
  readonly readOwnership: () => Promise<NodeOwnership["kind"]>;
}

export interface RestartOptions extends ChangeOptions, Pick<ShutdownOptions, "timeout"> {
  readonly guest: Guest;
  /** Milliseconds for the boot, if only that shows that the machine has restarted. */
  readonly bootTimeout: number;
}

export interface ShutdownResult {
  /** `unconfirmed`: it no longer responds, and no hypervisor reports its power. */
  readonly outcome: "shut down" | "was off" | "forced off" | "unconfirmed" | "failed";
  readonly reason?: string;
}

export interface DiscardOptions {
  /** The node gets no new machine. */
  readonly isFinal?: boolean;
  readonly guest: Guest;
  /** Resets Talos, and waits for its maintenance mode. */
  readonly wipe: () => Promise<void>;
}

/** What a provider does without the help of Talos. */
export interface ManagedMachines {
  /** Where the machines are, for messages. */
  readonly location: string;
  /** The machines that are marked as the cluster's. A copy of one has the mark too. */
  list(query: MachineQuery): Promise<readonly Machine[]>;
  readPower(machine: MachinePlace, signal: AbortSignal): Promise<MachinePower>;
  readUsage?(node: CastleNode, signal: AbortSignal): Promise<MachineUsage>;
  /** The hypervisor's version and hosts, and the storages' types and hosts' free bytes that could be read. */
  describe?(query: MachineQuery): Promise<{
    version: string;
    hosts: string[];
    storageTypes: Map<string, string | undefined>;
    freeMemory: Map<string, number>;
  }>;
  /** A place for the cluster's lock that every operator can reach. */
  createLock?(query: MachineQuery): LockBackend;
  /** Names the machines, disks, images, and records whose names contain the cluster's, such as "the VM 100". */
  listResources?(query: MachineQuery): Promise<readonly string[]>;
  createNote?(query: MachineQuery): ClusterNote;
  readonly power?: PowerSwitch;
  readonly manager?: MachineManager;
  readonly disks?: DiskManager;
}

/** A line of text that every operator can read, and that outlives the machines. */
export interface ClusterNote {
  read(): Promise<string | undefined>;
  /** Only under the cluster's lock. */
  write(text: string): Promise<void>;
  remove(): Promise<void>;
}

export interface PowerSwitch {
  /** Checks the privileges for finding the machines and switching them. @throws CastleError infra/permission-denied */
  assertAccess(query: MachineQuery): Promise<void>;
  /** Waits for the shutdowns that the hypervisor still has to carry out. @throws CastleError infra/no-quorum */
  waitUntilSettled?(run: MachineQuery & Pick<MachineRun, "report">, timeout: number): Promise<void>;
  /** Does nothing if the machine is running. */
  on(node: CastleNode, signal: AbortSignal): Promise<void>;
  /** Shuts the machine down gracefully. @returns false if its power had to be cut */
  off(node: CastleNode, options: ShutdownOptions): Promise<boolean>;
  /** The machines that are marked as in maintenance, each with the name of its node and the host on which it was marked. */
  listMaintenance(query: MachineQuery): Promise<readonly Machine[]>;
  /**
   * Sets or removes that mark. A marked machine does not start with its host.
   * @throws CastleError infra/host-offline, infra/foreign-machine
   */
  setMaintenance(query: MachineQuery, node: CastleNode, isOn: boolean): Promise<void>;
}

export interface MachinePlan {
  readonly machines: PlanSummary;
  /** Problems of the hypervisor that would stop `up`. */
  readonly faults: readonly PreflightFault[];
}

export interface ApplyHooks {
  /** Runs after the provider's own checks, while it plans. */
  readonly check: () => Promise<void>;
  /** Nothing is created or changed before this resolves. */
  readonly after: Promise<unknown>;
  readonly onRunning: (nodes: readonly string[]) => void;
}

export interface ChangeOptions {
  /** Whether the machine should have the guest agent's device; defaults to the spec. */
  readonly guestAgent?: boolean | undefined;
}

/** What a change does to existing machines. */
export interface PlannedActions
  extends Readonly<Record<"switched" | "restarted" | "tagged" | "wiped", readonly CastleNode[]>> {
  readonly writesNote: boolean;
}

/** Creates, changes and deletes machines. Every call can be killed at any moment and repeated. */
export interface MachineManager {
  /** Reports all missing privileges at once. */
  assertAccess(query: MachineQuery): Promise<void>;
  /** The same for only these actions. */
  assertAllowed(query: MachineQuery, actions: PlannedActions): Promise<void>;
  /** Checks that the hosts of all machines are on, and that no lock keeps the stopped ones from starting. */
  assertStartable(query: MachineQuery, stopped: readonly CastleNode[]): Promise<void>;
  /** Checks that it can delete the leaving machines, and then create those of the spec. */
  assertReady(run: MachineRun, leaving: readonly CastleNode[]): Promise<void>;
  /**
   * Proves by a trial that it can create new machines for these nodes, whose old ones still exist. Not for a dry run.
   * @throws CastleError infra/preflight
   */
  tryCreation(run: MachineRun, nodes: readonly CastleNode[]): Promise<void>;
  /**
   * Checks that it can delete these machines, and that the spec's settings allow creating them again later.
   * @param isFinal their data disks are deleted too
   * @throws CastleError infra/host-offline, infra/preflight
   */
  assertDeletable(
    query: MachineQuery,
    machines: readonly Pick<Machine, "name" | "vmid">[],
    isFinal?: boolean,
  ): Promise<void>;
  /**
   * Checks that these nodes come back without a configuration after a wipe of STATE.
   * @throws CastleError infra/host-offline, infra/preflight
   */
  assertWipeable(query: MachineQuery, nodes: readonly CastleNode[]): Promise<void>;
  /** The differences from the spec that only a new machine removes. */
  findConflicts(query: MachineQuery): Promise<readonly string[]>;
  plan(run: MachineRun): Promise<MachinePlan>;
  /** Creates missing machines, starts stopped ones, and makes the changes that interrupt no running machine. */
  apply(run: MachineRun, hooks: ApplyHooks): Promise<PlanSummary>;
  /** Prepares the Talos image for machines that are created later. */
  updateImage(run: MachineRun): Promise<void>;
  /** The pending change that requires the machine to be off. */
  planChange(
    query: MachineQuery,
    node: CastleNode,
    options: ChangeOptions,
  ): Promise<ResourceChange | undefined>;
  assertRestartable(query: MachineQuery, node: CastleNode): Promise<void>;
  /** Restarts the machine, and makes that change while it is off. */
  restart(run: MachineRun, node: CastleNode, options: ChangeOptions & ShutdownOptions): Promise<void>;
  /** Like `restart`, but cuts the power. */
  reset(query: MachineQuery, node: CastleNode): Promise<void>;
  /** The machines that `remove` deletes without a list of nodes: not their copies. */
  listOwn(query: MachineQuery, home: StateFolder): Promise<readonly Machine[]>;
  /** The adopted nodes whose machines are gone, or were created by castle since. */
  listReplaced(query: MachineQuery): Promise<readonly ReplacedNode[]>;
  /**
   * How the new machines of these nodes would differ from their old ones, or from those of their siblings.
   * @param query with the cluster after the change @param leaving the machines that are deleted
   */
  describeDifferences(
    query: MachineQuery,
    nodes: readonly CastleNode[],
    leaving: readonly Pick<Machine, "name" | "vmid">[],
  ): Promise<MachineDifferences>;
  /** What the machines have not inherited yet, and their jobs that fail. */
  findProblems(query: MachineQuery): Promise<readonly MachineProblem[]>;
  /** Marks the existing machines of these nodes as adopted by the cluster. @throws CastleError infra/foreign-machine */
  adopt(query: MachineQuery, nodes: readonly CastleNode[]): Promise<void>;
  /** Checks that the marks of the nodes' machines can be changed. @throws CastleError infra/host-offline, infra/preflight */
  assertTaggable(query: MachineQuery): Promise<void>;
  /** What `release` would remove. */
  listMarks(query: MachineQuery): Promise<readonly MachineMark[]>;
  /** Undoes `release` on the machines that still exist. @throws CastleError infra/host-offline, infra/foreign-machine */
  restoreMarks(query: MachineQuery, marks: readonly MachineMark[]): Promise<void>;
  /** Removes castle's marks, and forgets the machines. @returns their names */
  release(query: MachineQuery, home: StateFolder): Promise<readonly string[]>;
  /** The names of the nodes for which machines were created, by VM ID, even if a machine was renamed. */
  readNodeNames(home: StateFolder): Promise<ReadonlyMap<number, string>>;
  /** The address with which a machine was created. @throws CastleError infra/plan-refused */
  readAddress(query: MachineQuery, machine: Machine): Promise<string>;
  /** Records what the machines pass on to new ones, in case they are lost. */
  record(query: MachineQuery, report: Report): Promise<void>;
  /**
   * @param nodes undefined: all machines, and the images
   * @param isFinal the nodes get no new machines, so nothing is recorded or kept for those
   * @returns the names of the deleted machines
   */
  remove(
    run: MachineRun,
    step: string,
    nodes?: readonly string[],
    isFinal?: boolean,
  ): Promise<readonly string[]>;
  /** Files, by name, from which a user can create the machines without castle. */
  render(castle: Castle): ReadonlyMap<string, string>;
}

export interface DiskManager {
  /** The data disks of `storage`, also without machines and for nodes that the spec no longer has. */
  list(query: MachineQuery): Promise<readonly StoredDisk[]>;
  /** @param nodes undefined: all. Their machines must have been deleted. */
  remove(query: MachineQuery, nodes?: readonly string[]): Promise<readonly StoredDisk[]>;
  /** Checks that no data disk would be destroyed with its machine. */
  assertOutliveMachines(query: MachineQuery): Promise<void>;
  /** Also those of nodes that have no machine. */
  listAdopted(query: MachineQuery): Promise<readonly AdoptedDisk[]>;
  /** Names the data disks of nodes whose machines are gone. @param replaced nodes that are known to have had a machine */
  describeLost(query: MachineQuery, replaced: readonly CastleNode[]): Promise<readonly string[]>;
  /** Refuses what `keepAdopted` would. @throws CastleError infra/preflight */
  assertKeepable(query: MachineQuery, nodes: readonly CastleNode[]): Promise<void>;
  /** Turns off the machines that have adopted disks, and takes those from them. `MachineManager.apply` returns them. */
  keepAdopted(query: MachineQuery, nodes: readonly CastleNode[], report: Report): Promise<void>;
  /** Deletes the disks that `keepAdopted` has taken. */
  removeAdopted(query: MachineQuery): Promise<void>;
  /** The other disks that would be destroyed with these machines, including adopted ones that are still attached. */
  listExtra(
    query: MachineQuery,
    nodes: readonly Pick<Machine, "name" | "vmid">[],
    report: Report,
  ): Promise<readonly ExtraDisk[]>;
  /** Detaches the disks of a CSI driver from wiped nodes; their data stays. */
  detachCsi(query: MachineQuery, report: Report): Promise<void>;
}

/** @param node undefined: the provider of the cluster's hypervisor */
export type SelectProvider = (node?: Pick<CastleNode, "metal">) => Promise<MachineProvider>;
