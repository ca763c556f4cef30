import { CastleError } from "../../errors/castle-error.ts";
import { describeExtraDisk, type ExtraDisk, listExtraDisks } from "../../machines/proxmox/foreign-devices.ts";
import { ownershipTag } from "../../machines/proxmox/ownership.ts";
import { withProxmox } from "../../machines/proxmox/proxmox-client.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../castle-run.ts";
import { describeDroppedJobs } from "../../machines/proxmox/machine-jobs.ts";

type Sources = Pick<CastleRun, "castle" | "infrastructure" | "report" | "signal">;

/** The data disks that would be destroyed with the machines. */
export function findExtraDisks(
  run: Sources,
  nodes: readonly Pick<CastleNode, "name" | "vmid">[],
): Promise<readonly ExtraDisk[]> {
  const { castle, infrastructure, signal } = run;
  return withProxmox(infrastructure.proxmox, async (client) => {
    const [hosts, machines] = await Promise.all([client.hosts(signal), client.machines(signal)]);
    const listings = machines
      .filter(({ host, tags }) => hosts.get(host) === "online" && tags.includes(ownershipTag(castle.name)))
      // The spec may already have another VM ID for a node.
      .filter(({ vmid }, _, tagged) =>
        nodes.some(
          (node) =>
            vmid ===
            (tagged.find((one) => one.vmid === node.vmid) ?? tagged.find((one) => one.name === node.name))
              ?.vmid,
        ),
      )
      .sort((one, other) => one.vmid - other.vmid)
      .map((machine) => listExtraDisks(client, machine, run));
    return (await Promise.all(listings)).flat();
  });
}

/**
 * Prevents deleting a machine with extra disks unless the user has confirmed it.
 * @param command deletes the machine after asking
 * @param isSpare the upgrade created the machine, so the disks of its spec are as temporary as its system disk
 * @throws CastleError infra/extra-disks
 */
export async function assertNoExtraDisks(
  run: Sources,
  node: CastleNode,
  command = `castle replace ${node.name}`,
  { isSpare = false } = {},
): Promise<void> {
  const temporary = new Set(isSpare ? node.disks.map((_, index) => `scsi${index + 1}`) : []);
  const extraDisks = (await findExtraDisks(run, [node])).filter(({ key = "" }) => !temporary.has(key));
  if (extraDisks.length === 0) return;
  throw new CastleError("infra/extra-disks", {
    message: `${node.name} was not deleted, because that would destroy ${extraDisks.map(describeExtraDisk).join(", ")}`,
    hint: `reassign the disks to another VM in Proxmox; or, to discard their data: ${command}`,
    details: { extraDisks },
  });
}

/** For machines that are deleted and created again. */
export async function warnOfDroppedJobs(
  { infrastructure, report, signal }: Sources,
  nodes: readonly CastleNode[],
): Promise<void> {
  if (infrastructure.kind === "lab") return;
  const messages = await withProxmox(infrastructure.proxmox, (client) =>
    describeDroppedJobs(client, nodes, signal),
  );
  for (const message of messages)
    report({
      type: "warning",
      message,
      hint: "afterward, add the new machine to them under Datacenter in Proxmox",
    });
}
