import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { hasAdoptedMachine, listWithEntries, withReplaced } from "../../spec/adoption.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import type { CastleRun } from "./castle-run.ts";
import { askProviders, getShare, type MachineSources } from "./providers.ts";

/**
 * Returns the run with the adopted nodes marked whose machines were replaced. The hypervisor is asked, so that an
 * interrupted replacement and an outdated checkout get the same result.
 */
export async function resolveReplaced<Run extends MachineSources>(run: Run): Promise<Run> {
  if (listWithEntries(run.castle).length === 0) return run;
  const replaced = await askProviders(run, ({ manager }, own) => manager?.listReplaced(own));
  return { ...run, castle: withReplaced(run.castle, replaced) };
}

/**
 * A wiped node has its address only from DHCP or cloud-init.
 * @throws CastleError infra/plan-refused
 */
export async function assertAddressesSurviveWipe(
  run: MachineSources,
  nodes: readonly CastleNode[],
): Promise<void> {
  for (const node of nodes.filter(hasAdoptedMachine)) {
    const { name, address, adopted } = node;
    if (adopted === undefined || !JSON.stringify(adopted.patches).includes(`"${address}/`)) continue;
    const { provider, run: own } = await getShare(run, node);
    if (provider.manager === undefined) continue;
    const machine = (await provider.list(own)).find(({ vmid }) => vmid === node.vmid);
    if (machine === undefined) continue;
    const fromCloudInit = await provider.manager.readAddress(own, machine).catch(ignoreFailure);
    if (adopted.platform !== "metal" && fromCloudInit === address) continue;
    throw new CastleError("infra/plan-refused", {
      message: `${name} has the address ${address} only from its machine configuration, so castle would not find it after a wipe`,
      hint: `nothing was wiped. castle replace ${name} recreates its machine with cloud-init and an empty system disk; if etcd has lost its quorum for good, castle down deletes all machines with their disks`,
    });
  }
}

/**
 * Recorded in the secret store, which every operator has. Tags alone would not protect physical machines, or any node from
 * a reset.
 */
export async function recordHandover(
  { store }: Pick<CastleRun, "store">,
  isHandedOver: boolean,
): Promise<void> {
  if (isHandedOver || (await store.get("handed-over")) !== undefined)
    await store.put({ "handed-over": new Secret(String(isHandedOver)) });
}

export async function isHandedOver({ store }: Pick<CastleRun, "store">): Promise<boolean> {
  // An operation that needs the store reports why it cannot be read.
  return (await store.get("handed-over").catch(ignoreFailure))?.reveal() === "true";
}

/** @throws CastleError lifecycle/handed-over */
export async function assertNotHandedOver({
  castle,
  store,
}: Pick<CastleRun, "castle" | "store">): Promise<void> {
  if (!(await isHandedOver({ store }))) return;
  throw new CastleError("lifecycle/handed-over", {
    message: `castle no longer manages cluster ${castle.name}: castle leave has handed it over`,
    hint: "to manage it again, run castle adopt",
  });
}
