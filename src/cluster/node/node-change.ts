import type { Step } from "../../support/journal/step.ts";
import { machineAddress } from "../../clients/machines/address.ts";
import { describeChange, type ResourceChange } from "../../clients/machines/plan.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { hasGuestAgent } from "../../spec/driver.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import type { Secret } from "../../support/secret.ts";
import { activeConfig, savedConfig } from "../../clients/talos/active-config.ts";
import { keepHostname, keepInstaller, normalizeConfig } from "../../clients/talos/adopted-config.ts";
import { assertAuthoritiesCurrent } from "../../clients/talos/authorities.ts";
import { keepComponentVersions } from "../../clients/talos/component-images.ts";
import { joinDocuments, splitDocuments } from "../../clients/talos/config-text.ts";
import { keepPlainVolumes } from "../../clients/talos/disk-encryption.ts";
import { runsGuestAgent } from "../../clients/talos/guest-agent.ts";
import { getVersion } from "../../clients/talos/machine.ts";
import { keepHardware } from "../../clients/talos/physical-config.ts";
import { listPatchValues } from "../../clients/talos/rejections.ts";
import { machineState } from "../../clients/talos/stage.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { planMachineChange } from "../infrastructure/machines.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { compareConfigs, needsReboot, type ConfigDifference } from "./config-diff.ts";

/** The difference between a configured node and the spec. `plan` prints it, and `up` applies it. */
export interface NodeChange {
  /** The version that the node runs. */
  readonly talos: string;
  /** Whether the machine needs the guest agent's device. */
  readonly guestAgent: boolean;
  /** What can be changed only while the machine is off. */
  readonly machine: ResourceChange | undefined;
  readonly differences: readonly ConfigDifference[];
  /** The configuration to apply; undefined: there is no difference, or it is deferred. */
  readonly config: Secret | undefined;
  /** Why the differences are not applied. */
  readonly deferred: string | undefined;
  /** Separate partitions that were created without encryption, and stay so until the node is replaced. */
  readonly plainVolumes: readonly string[];
  readonly restarts: boolean;
}

interface Wanted {
  /** Undefined: the configuration is not compared. */
  readonly config?: Secret | undefined;
  /** Keeps or adds the guest agent's device, whatever the spec and the running system have. */
  readonly forceGuestAgent?: boolean;
}

export async function planNodeChange(
  run: CastleRun,
  clients: NodeClients,
  node: CastleNode,
  { config, forceGuestAgent = false }: Wanted,
): Promise<NodeChange> {
  const { signal } = run;
  const client = await clients.trusted(node);
  const [{ talos }, active = "", runsAgent, { stage, unmet }] = await Promise.all([
    getVersion(client, { signal }),
    activeConfig(client, { signal }),
    runsGuestAgent(client, { signal }),
    machineState(client, { signal }),
  ]);
  assertAuthoritiesCurrent(active, config);
  // A Talos with the extension does not finish booting without the device.
  const guestAgent = forceGuestAgent || runsAgent || hasGuestAgent(node);
  const machine = await planMachineChange(run, node, { guestAgent });
  const { wanted, plainVolumes = [] } =
    config === undefined
      ? {}
      : adaptConfig(node, await keepHardware(client, node, { wanted: config, active }, { signal }), active);
  const encrypted = listUserPatches(run.castle, node).filter((patch) => patch.encrypted);
  const secrets = listPatchValues(encrypted.map(({ content }) => content));
  const compare = async (text: string) => {
    const found = wanted === undefined ? [] : compareConfigs(text, wanted.reveal(), secrets);
    if (wanted === undefined || found.length === 0 || node.adopted === undefined) return found;
    const tool = { path: run.programs.talosctl, folder: run.home.talos, signal };
    return compareConfigs(await normalizeConfig(tool, text), wanted.reveal(), secrets);
  };
  const inactive = await compare(active);
  // An interrupted run may have left a change that is only tried, or only staged.
  const isActive = wanted !== undefined && inactive.length === 0;
  const differences = isActive ? await compare((await savedConfig(client, { signal })) ?? active) : inactive;
  const deferred = differences.some(({ path }) => path.startsWith("VolumeConfig"))
    ? "Talos partitions and encrypts a system volume only when creating it"
    : undefined;
  const applied = deferred === undefined ? differences : [];
  // Talos gives up on a service that cannot start, and starts it again only with the next boot.
  const isStuck = unmet.some(
    ({ name, reason }) => name === "services" && (stage === "booting" || reason.includes("etcd not running")),
  );
  return {
    talos,
    guestAgent,
    machine,
    differences,
    config: applied.length === 0 ? undefined : wanted,
    deferred,
    plainVolumes,
    restarts:
      machine !== undefined || (!isActive && applied.some(({ path }) => isStuck || needsReboot(path, talos))),
  };
}

/** Leaves out what `up` must not change on a running node. */
function adaptConfig(node: CastleNode, config: Secret, active: string) {
  const kept = node.adopted ? keepHostname(keepInstaller(config, active), node, active) : config;
  const wanted = keepComponentVersions(kept, active);
  if (wanted.reveal() === active) return { wanted };
  const { documents, names } = keepPlainVolumes(splitDocuments(wanted.reveal()), splitDocuments(active));
  return { wanted: names.length === 0 ? wanted : joinDocuments(documents), plainVolumes: names };
}

const MAX_DIFFERENCES_IN_TITLE = 4;

/** The step that applies the change. */
export function describeNodeChange({ name }: CastleNode, change: NodeChange): Step {
  const { machine, config, restarts } = change;
  const differences = config === undefined ? [] : change.differences;
  const more = differences.length - MAX_DIFFERENCES_IN_TITLE;
  const parts = [
    ...(machine === undefined ? [] : [describeChange(machine)]),
    ...differences.slice(0, MAX_DIFFERENCES_IN_TITLE).map(({ path, from, to }) => `${path} ${from} → ${to}`),
    ...(more > 0 ? [`${more} more`] : []),
    restarts ? "with a restart" : "without a restart",
  ];
  const id = restarts ? `restart-${machineAddress(name)}` : `reconfigure-${name}`;
  return { id, title: `${name}: ${parts.join(", ")}` };
}
