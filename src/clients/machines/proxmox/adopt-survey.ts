import pMap from "p-map";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { dropAdoption } from "../../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { hasGuestAgent } from "../../../spec/driver.ts";
import { listVirtual } from "../../../spec/metal.ts";
import { toSuccessor } from "../../../spec/successor.ts";
import type { FoundMachine, MachineSurvey, NodeCards, MachineReview } from "../adoption.ts";
import { describeChange } from "../plan.ts";
import type { Machine } from "../provider.ts";
import { describeMachine } from "./adopt-machine.ts";
import { adaptHint } from "./fit/draft-spec.ts";
import { compareMachines } from "./inheritance/compare.ts";
import { readJoinAccess } from "./inheritance/refusals.ts";
import { readLive } from "./inheritance/records.ts";
import { compareMachine, type LiveMachine, readMachine } from "./machine-changes.ts";
import { findConflicts } from "./machine-settings.ts";
import { listOptionFaults, type OptionAccess, readOptionAccess } from "./option-faults.ts";
import { findCard } from "./option-parts.ts";
import { ADOPTED_TAG, ownershipTag } from "../../../formats/proxmox/tags.ts";
import { joinTags } from "./ownership.ts";
import { type ApiAccess, ProxmoxClient, withProxmox } from "./proxmox-client.ts";
import { listSnapshots } from "./snapshots.ts";

const PARALLEL_CALLS = 6;
/** The settings of castle's own machines that an owner may want too. */
const SUGGESTED = /^(onboot|balloon|ostype|scsi0 (discard|ssd))$/;

/**
 * Finds the running machines of these nodes by their MAC addresses. Needs only the role PVEAuditor.
 * @throws CastleError lifecycle/not-adoptable, infra/…
 */
export function surveyMachines(
  access: ApiAccess,
  nodes: readonly NodeCards[],
  signal: AbortSignal,
): Promise<MachineSurvey> {
  return withProxmox(access, async (client) => {
    const hosts = await client.hosts(signal).catch((error: unknown) => {
      throw adaptHint(error, access);
    });
    const listed = (await client.machines(signal)).filter(({ host }) => hosts.get(host) === "online");
    const options = await pMap(listed, (one) => client.options(one, "current", signal), {
      concurrency: PARALLEL_CALLS,
    });
    const found = new Map<string, LiveMachine>();
    const machines = new Map<string, FoundMachine>();
    for (const node of nodes) {
      const candidates = listed.filter((_, index) =>
        node.cards.some(
          ({ mac }) => /[1-9A-F]/.test(mac) && findCard(options[index] ?? {}, mac) !== undefined,
        ),
      );
      const machine = await selectRunning(client, node, candidates, signal);
      if (machine === undefined) continue;
      found.set(node.name, machine);
      machines.set(node.name, describeMachine(node, machine));
    }
    const [first] = machines.values();
    const storages = first === undefined ? [] : await client.storages(first.host, signal);
    const optionAccess = await readOptionAccess(client, access, signal);
    const api = { client, signal };
    const joinAccess = await readJoinAccess(api, access.pool);
    const guests = listed.filter((guest) => [...found.values()].some(({ vmid }) => vmid === guest.vmid));
    const live = await pMap(
      guests,
      async (guest) => ({
        ...(await readLive(api, guest, access.pool)),
        snapshots: await listSnapshots(api, guest).catch(ignoreFailure),
      }),
      { concurrency: PARALLEL_CALLS },
    );
    const compare = (castle: Castle) => {
      const pairs = listVirtual(castle).flatMap((node) =>
        live
          .filter(({ guest }) => guest.vmid === node.vmid)
          .map(({ snapshots, ...old }) => {
            const tagged = { ...old.options, tags: joinTags([...old.guest.tags, ADOPTED_TAG]) };
            return { node, snapshots, old: { ...old, options: tagged, node, address: node.address } };
          }),
      );
      return compareMachines({ castle, connection: { ...castle.hypervisor, ...access } }, joinAccess, pairs)
        .notes;
    };
    return {
      machines,
      hosts: [...hosts.keys()].filter((host) => hosts.get(host) === "online").sort(),
      imageDatastore: storages.find(({ content, shared }) => content.includes("import") && !shared)?.storage,
      review: (castle) => ({
        ...review(castle, access, found),
        notes: [...listRecreationNotes(castle, optionAccess), ...compare(castle)],
      }),
    };
  });
}

/** A restored backup of a machine has the same MAC address. */
async function selectRunning(
  client: ProxmoxClient,
  { name }: NodeCards,
  candidates: readonly Machine[],
  signal: AbortSignal,
) {
  const read = await Promise.all(candidates.map(({ vmid }) => readMachine(client, vmid, signal)));
  const running = read.filter((machine) => machine?.isRunning === true);
  if (running.length < 2) return running[0];
  throw new CastleError("lifecycle/not-adoptable", {
    message: `VMs ${running.map((machine) => machine?.vmid).join(" and ")} both run with a MAC address of ${name}`,
    hint: "shut down the one that is a copy",
  });
}

/** What would keep castle from creating these machines again. */
function listRecreationNotes(castle: Castle, access: OptionAccess): readonly string[] {
  const nodes = listVirtual(castle).map((node) => toSuccessor(castle, node));
  return listOptionFaults(
    access,
    nodes.map((node) => ({ node })),
  ).map(({ message }) => `${message}; castle replace and castle down refuse until that is corrected`);
}

function review(
  castle: Castle,
  access: ApiAccess,
  found: ReadonlyMap<string, LiveMachine>,
): Omit<MachineReview, "notes"> {
  const connection = { ...castle.hypervisor, ...access };
  const obstacles: string[] = [];
  const suggestions: (readonly [string, string])[] = [];
  for (const node of castle.nodes) {
    const untagged = found.get(node.name);
    if (untagged === undefined) continue;
    const tags = joinTags([...untagged.tags, ADOPTED_TAG]);
    const machine = { ...untagged, current: { ...untagged.current, tags }, next: { ...untagged.next, tags } };
    const compare = (one: CastleNode) =>
      (["immediate", "disruptive"] as const).flatMap((scope) => {
        const spec = { castle, node: one, connection, guestAgent: hasGuestAgent(one) || undefined };
        return compareMachine(spec, machine, scope)?.values ?? [];
      });
    const values = compare(node);
    if (values.length > 0) {
      obstacles.push(
        `castle up would change VM ${machine.vmid} of ${node.name}: ${describeChange({ values })}. In Proxmox, revert what is pending, or make the change and restart the VM`,
      );
    }
    const other = untagged.tags.find((tag) => tag.startsWith("castle-") && tag !== ownershipTag(castle.name));
    if (other !== undefined)
      obstacles.push(`VM ${machine.vmid} has the tag ${other}: run castle leave for that cluster first`);
    obstacles.push(...findConflicts(node, machine.next));
    for (const { name, to } of compare(dropAdoption(castle, node)))
      if (SUGGESTED.test(name)) suggestions.push([node.name, `proxmox.${name.replace(" ", ".")}: ${to}`]);
  }
  return { obstacles, suggestions };
}
