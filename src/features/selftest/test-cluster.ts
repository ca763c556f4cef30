import { mkdir } from "node:fs/promises";
import { z } from "zod";
import { type CastleContext, type HostContext, resolvePaths } from "../../cluster/context/context.ts";
import { findInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { labExists } from "../../cluster/hypervisor/lab.ts";
import { findHostProblems, assertNoProblems } from "../../cluster/hypervisor/preflight.ts";
import { parseSpecFile, readSpecFile } from "../../cluster/config/spec-file.ts";
import { findOccupants, addressTakenError } from "../../cluster/infrastructure/occupied-addresses.ts";
import { preflightError } from "../../clients/machines/preflight-error.ts";
import { known } from "../../spec/known.ts";
import { getLab } from "../../spec/lab.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { formatBytes } from "../../support/format.ts";
import { GIB, MIB } from "../../support/units.ts";
import { writeFileAtomic } from "../../support/write-file.ts";

/**
 * Runs one of castle's commands in `context.cwd`, without a terminal.
 * @param accepted an exit code besides 0
 * @returns its JSON document
 */
export type RunCommand = (
  context: HostContext,
  words: readonly string[],
  accepted?: number,
) => Promise<unknown>;

const FILE = "castle.yaml";
/** For QEMU itself, and for other guests: Proxmox counts only the memory that they have touched so far. */
const SPARE_MEMORY = GIB;
const Plan = z.object({
  plan: z
    .object({ effects: z.array(z.object({ kind: z.string(), node: z.string().optional() })) })
    .optional(),
  machines: z.union([z.array(z.string()), z.object({ refusal: z.string().optional() })]),
  faults: z.array(z.object({ message: z.string(), hint: z.string() })).default([]),
});

/** The throwaway cluster. Its folder has its castle.yaml, identity, secrets, and backups. */
export class TestCluster {
  readonly context: CastleContext;
  readonly #runCommand: RunCommand;

  constructor(context: CastleContext, runCommand: RunCommand) {
    this.context = context;
    this.#runCommand = runCommand;
  }

  /** The context has nothing of the real cluster. @throws CastleError spec/invalid */
  static async describe(host: HostContext, folder: string, text: string): Promise<CastleContext> {
    const env = {
      ...host.env,
      CASTLE_AGE_IDENTITY: undefined,
      CASTLE_LABS: resolvePaths(host).labs,
      XDG_CONFIG_HOME: folder,
      XDG_DATA_HOME: folder,
      XDG_STATE_HOME: folder,
    };
    const own = { ...host, cwd: folder, env, isTemporary: true };
    return { ...own, ...(await parseSpecFile(own, { file: FILE, text })) };
  }

  with(overrides: Partial<HostContext>): TestCluster {
    return new TestCluster({ ...this.context, ...overrides }, this.#runCommand);
  }

  async writeSpec(): Promise<void> {
    await mkdir(this.context.folder, { recursive: true, mode: 0o700 });
    await writeFileAtomic(this.context.path, this.context.text);
  }

  /** With the versions that an upgrade has written. */
  async reload(): Promise<CastleContext> {
    return { ...this.context, ...(await readSpecFile(this.context, FILE)) };
  }

  async run(...words: readonly string[]): Promise<void> {
    await this.#runCommand(this.context, words);
  }

  /** Checks the privileges, the storage, the address, and the memory. @throws CastleError */
  async check(flags: readonly string[]): Promise<void> {
    const { castle } = this.context;
    assertNoProblems(await findHostProblems(this.context));
    const { faults, machines } = Plan.parse(
      await this.#runCommand(this.context, ["up", "--dry-run", ...flags], 3),
    );
    const infrastructure = await findInfrastructure(this.context);
    if (infrastructure === undefined) return;
    if (faults.length > 0) throw preflightError(faults);
    await this.#assertNothingLeft();
    const { name, address, host, memory } = known(castle.nodes[0]);
    const taken = await findOccupants(infrastructure, [{ who: name, address }]);
    if (taken.length > 0) throw addressTakenError(taken, "give --address another one");
    if ("refusal" in machines && machines.refusal !== undefined)
      throw new CastleError("infra/plan-refused", { message: machines.refusal });
    // Proxmox starts a machine that does not fit, and the kernel then kills any of them.
    const free = (await (await infrastructure.provider()).describe?.(this.context))?.freeMemory.get(host);
    if (free !== undefined && free >= memory * MIB + SPARE_MEMORY) return;
    const found =
      free === undefined ? "does not show the token how much is free" : `has ${formatBytes(free)} free`;
    const message = `${name} needs ${formatBytes(memory * MIB)} of memory and ${formatBytes(SPARE_MEMORY)} to spare, but ${host} ${found}`;
    const hint =
      free === undefined ? `grant Sys.Audit on /nodes/${host}` : "shut down a machine on that host";
    throw preflightError([{ message, hint }]);
  }

  /** All that the hypervisor has under the test cluster's name. */
  async listResources(): Promise<readonly string[]> {
    const lab = getLab(this.context.castle)?.lab;
    if (lab !== undefined) return (await labExists(this.context, lab)) ? [`the lab ${lab}`] : [];
    const provider = await known(await findInfrastructure(this.context)).provider();
    return known(await provider.listResources?.(this.context));
  }

  /** Runs `castle down`, unless that would destroy what the test has not created. @throws CastleError */
  async down(...flags: readonly string[]): Promise<void> {
    const { plan } = Plan.parse(await this.#runCommand(this.context, ["down", "--dry-run", ...flags]));
    const { name } = known(this.context.castle.nodes[0]);
    const foreign = plan?.effects.find(({ kind, node = name }) => node !== name || kind === "delete-disk");
    if (foreign === undefined) return this.run("down", "--yes", ...flags);
    throw new CastleError("lifecycle/unplanned", {
      message: `${foreign.node} ${foreign.node === name ? "has a disk" : "is a machine"} that the self-test did not create, so nothing was deleted`,
      hint: `in Proxmox, ${foreign.node === name ? "reassign that disk to another VM" : "remove that machine's tags"}, and run the same command again`,
    });
  }

  /** Deletes the cluster, and checks that nothing is left. @throws CastleError */
  async remove(): Promise<void> {
    const { castle } = this.context;
    if (getLab(castle) !== undefined) {
      if ((await this.listResources()).length > 0) await this.run("lab", "down", "--yes", "--delete-volumes");
    } else if ((await this.listResources()).length > 0) {
      await this.down("--delete-volumes");
      const provider = await known(await findInfrastructure(this.context)).provider();
      await provider.createNote?.(this.context).remove();
    }
    await this.#assertNothingLeft();
  }

  async #assertNothingLeft(): Promise<void> {
    const left = await this.listResources();
    if (left.length === 0) return;
    const message = `The test cluster has left ${left.join(", ")}`;
    throw new CastleError("infra/preflight", { message, hint: "delete that in Proxmox" });
  }
}
