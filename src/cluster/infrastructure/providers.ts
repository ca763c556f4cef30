import { CastleError } from "../../support/errors/castle-error.ts";
import type { MachineProvider, MachineRun } from "../../clients/machines/provider.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "./castle-run.ts";

export type MachineSources = Pick<CastleRun, "castle" | "infrastructure" | "signal">;

/** A provider, and the run as it sees it: with only its own nodes. */
interface Share<Run> {
  readonly provider: MachineProvider;
  readonly run: Run & Pick<MachineRun, "provideImages">;
}

/** The providers of the cluster's nodes, and its hypervisor even if that has none of them. */
export async function listShares<Run extends MachineSources>(run: Run): Promise<readonly Share<Run>[]> {
  const providers = await Promise.all(
    [undefined, ...run.castle.nodes].map((node) => run.infrastructure.provider(node)),
  );
  return Promise.all([...new Set(providers)].map((provider) => createShare(run, provider)));
}

/** @param node undefined: the share of the hypervisor */
export async function getShare<Run extends MachineSources>(run: Run, node?: CastleNode): Promise<Share<Run>> {
  return createShare(run, await run.infrastructure.provider(node));
}

async function createShare<Run extends MachineSources>(
  run: Run,
  provider: MachineProvider,
): Promise<Share<Run>> {
  const castle = { ...run.castle, nodes: await selectNodes(run, provider, run.castle.nodes) };
  return { provider, run: { ...run, castle, provideImages: run.infrastructure.provideImages } };
}

/** Those of the nodes that belong to the provider. */
export async function selectNodes(
  { infrastructure }: Pick<CastleRun, "infrastructure">,
  provider: MachineProvider,
  nodes: readonly CastleNode[],
): Promise<readonly CastleNode[]> {
  const providers = await Promise.all(nodes.map((node) => infrastructure.provider(node)));
  return nodes.filter((_, index) => providers[index] === provider);
}

/** Asks all providers, and joins the answers. @param ask returns undefined for a provider that lacks the ability */
export async function askProviders<Run extends MachineSources, T>(
  run: Run,
  ask: (provider: MachineProvider, run: Share<Run>["run"]) => Promise<readonly T[] | void> | undefined,
): Promise<readonly T[]> {
  const shares = await listShares(run);
  const answers = await Promise.all(
    shares.map(async (share) => (await ask(share.provider, share.run)) ?? []),
  );
  return answers.flat();
}

/** @param action completes "castle cannot …" */
export function unmanagedError(action: string, { name }: Pick<CastleNode, "name">): CastleError {
  return new CastleError("infra/unmanaged-machine", {
    message: `castle cannot ${action} ${name}, because it is a physical machine`,
    hint: `${action} the machine yourself, then run the same command again`,
  });
}
