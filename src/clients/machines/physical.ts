import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep, type StepResult } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import { poll } from "../../support/poll.ts";
import { findNodeLink } from "../talos/physical-config.ts";
import { hasOwnMetaNetwork, storeNetwork } from "../talos/store-network.ts";
import { ignoreLostAnswer, readBootId, reboot } from "../talos/upgrade.ts";
import type {
  DiscardOptions,
  Guest,
  MachineProvider,
  MachineQuery,
  MachineRun,
  RestartOptions,
} from "./provider.ts";
import { shutDownGuest } from "./shut-down-guest.ts";

/** Physical machines carry no mark and report no power. castle reaches them only through Talos. */
export const physicalProvider: MachineProvider = {
  location: "your own hardware",
  list: () => Promise.resolve([]),
  readPower: () => Promise.resolve("unknown"),
  restart,
  shutDown: ({ signal }, _node, guest, timeout) => shutDownGuest(guest, timeout, signal),
  prepareWipe: storeAddress,
  discard: async (run, node, options) => {
    await runStep(run.report, { id: `machine-${node.name}`, title: `${node.name}: machine wiped` }, () =>
      wipeMachine(run, node, options),
    );
  },
};

/** The machine reboots itself, because castle could not switch it on again. */
async function restart({ signal }: MachineQuery, node: CastleNode, options: RestartOptions): Promise<void> {
  const { client } = options.guest;
  const before = await readBootId(client, { signal });
  await reboot(client, { signal }).catch(ignoreLostAnswer);
  const timeout = options.timeout + options.bootTimeout;
  const hasRestarted = async () => {
    const boot = await readBootId(client, { signal, deadline: 5_000 }).catch(ignoreFailure);
    return (boot ?? before) === before ? undefined : true;
  };
  const onTimeout = () =>
    new CastleError("talos/unreachable", {
      message: `${node.name} (${node.address}) did not come back from its restart within ${timeout / 1000} s`,
      hint: `check that ${node.name} is switched on, and look at its screen; castle up continues from here, and the remaining nodes were not changed`,
      details: { node: node.name, address: node.address },
    });
  await poll(hasRestarted, { interval: 1_000, timeout, signal, onTimeout });
}

/** Writes the address to META, because the machine may have it only from its configuration. */
async function storeAddress(
  { castle, signal }: MachineQuery,
  node: CastleNode,
  { client }: Guest,
): Promise<void> {
  const { name, address, adopted } = node;
  const isStatic =
    adopted === undefined || JSON.stringify(listUserPatches(castle, node)).includes(`"${address}/`);
  const link = await findNodeLink(client, address, { signal });
  // Without a configuration, Talos runs DHCP on every card.
  if ((!isStatic && link?.isCard !== false) || (await hasOwnMetaNetwork(client, { signal }))) return;
  const isStored = link && (await storeNetwork(client, castle, { ...link, address, isStatic }, { signal }));
  if (isStored || !isStatic) return;
  throw new CastleError("infra/plan-refused", {
    message: `${name} has the address ${address} on ${link?.name ?? "a link"}, which only its configuration describes, so castle would not find it after a wipe`,
    hint: "nothing was wiped. Store its network settings in the key 0x0a of META, as the Talos guide to metal network configuration describes",
    details: { node: name, address },
  });
}

/** Leaves the machine in maintenance mode, with Talos and its other disks. */
async function wipeMachine(
  run: MachineRun,
  node: CastleNode,
  { guest, wipe }: DiscardOptions,
): Promise<StepResult> {
  const found = await guest.readOwnership();
  if (found === "ours") {
    await storeAddress(run, node, guest);
    await wipe();
  }
  if (found === "ours" || found === "new")
    return { detail: `it waits in maintenance mode at ${node.address}` };
  if (found === "silent") {
    run.report({
      type: "warning",
      message: `${node.name} does not respond, so it was not wiped: its disk has the cluster's credentials, and it rejoins if it starts`,
      hint: "before you use it again, select the reset entry in its boot menu",
    });
  }
  return { detail: "not wiped", incomplete: true };
}
