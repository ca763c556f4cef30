import { ignoreFailure } from "../../support/errors/failure.ts";
import type {
  MachinePlace,
  MachinePower,
  PowerSwitch,
  ShutdownOptions,
} from "../../clients/machines/provider.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { Infrastructure } from "./infrastructure.ts";
import { unmanagedError } from "./providers.ts";

interface Sources {
  readonly infrastructure: Pick<Infrastructure, "provider">;
  readonly signal: AbortSignal;
}

/** Switches the machines on and off through their providers. */
export class PowerControl {
  readonly #run: Sources;

  constructor(run: Sources) {
    this.#run = run;
  }

  async state(machine: MachinePlace & Pick<CastleNode, "metal">): Promise<MachinePower> {
    return (await this.#run.infrastructure.provider(machine)).readPower(machine, this.#run.signal);
  }

  /** Powers a machine on, if it is off. */
  async on(node: CastleNode): Promise<void> {
    await (await this.#getSwitch("power on", node)).on(node, this.#run.signal);
  }

  /** Shuts a machine down gracefully. @returns false if its power had to be cut */
  async off(node: CastleNode, options: Omit<ShutdownOptions, "signal">): Promise<boolean> {
    return (await this.#getSwitch("power off", node)).off(node, { ...options, signal: this.#run.signal });
  }

  async #getSwitch(action: string, node: CastleNode): Promise<PowerSwitch> {
    const { power } = await this.#run.infrastructure.provider(node);
    if (power === undefined) throw unmanagedError(action, node);
    return power;
  }
}

/**
 * The power of these nodes' machines, by node name; undefined: a provider does not respond.
 * @throws CastleError infra/token-missing
 */
export async function readPowers(
  { infrastructure, signal }: Sources,
  nodes: readonly CastleNode[],
): Promise<ReadonlyMap<string, MachinePower> | undefined> {
  const pairs = await Promise.all(
    nodes.map(async (node) => [node, await infrastructure.provider(node)] as const),
  );
  const powers = pairs.map(
    async ([node, provider]) => [node.name, await provider.readPower(node, signal)] as const,
  );
  return Promise.all(powers).then((found) => new Map(found), ignoreFailure);
}
