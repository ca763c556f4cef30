import { formatAddress, isInRange, isUsable, parseCidr } from "../address.ts";
import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";
import { outline } from "../outline.ts";
import { listItems, listMembers } from "./members.ts";

/** Checks each node's devices as they result from its pool and its override. */
export function checkDevices(draft: Draft): void {
  for (const { name, locate } of listMembers(draft)) {
    const machine = locate("machine").path;
    const usual = draft.is(locate("secureBoot").path, true) ? "q35" : "i440fx";
    if (draft.isIntact(machine) && draft.text(machine, usual) !== "q35") {
      for (const path of listItems(draft, locate("pci").path).map((device) => device.concat("pcie"))) {
        if (!draft.is(path, true)) continue;
        draft.problem(path, {
          message: `${formatPath(path)} is true, but the machine type of ${name} has no PCI Express`,
          hint: `set ${formatPath(machine)}: q35`,
        });
      }
    }
    const { path, position } = locate("nics");
    for (const card of listItems(draft, path)) checkCard(draft, card, name, position);
  }
}

function checkCard(draft: Draft, card: Path, node: string, position: number): void {
  const path = [...card, "addresses"];
  if (!draft.has(path) || !draft.isIntact(path)) return;
  const own = [...path, position];
  const cidr = parseCidr(draft.text(own));
  if (draft.is([...card, "dhcp"], true)) {
    draft.problem(path, {
      message: `${formatPath(card)} has both addresses and dhcp`,
      hint: "keep one of them",
      part: "key",
    });
  } else if (cidr === undefined) {
    draft.problem(path, {
      message: `${formatPath(path)} has no address for ${node}`,
      hint: "list an address for each node",
    });
  } else if (cidr.prefix < 31 && !isUsable(cidr, cidr.address)) {
    draft.problem(own, {
      message: `${formatPath(own)} is ${draft.text(own)}, which is a network or broadcast address`,
      hint: `use ${formatAddress(cidr.base + 1)} to ${formatAddress(cidr.last - 1)}`,
    });
  }
}

/** Checks that no additional card has an address that the cluster already uses. */
export function checkCardAddresses(draft: Draft): void {
  const { gateway, vip, pool, groups } = outline(draft);
  const holders = new Map<number | undefined, string>([
    [gateway, "the gateway"],
    [vip, "the VIP"],
    ...groups.flatMap(({ names = [], addresses }) =>
      names.map((name, index) => [addresses?.[index], name] as const),
    ),
  ]);
  for (const { name, locate } of listMembers(draft)) {
    const cards = locate("nics");
    for (const card of listItems(draft, cards.path)) {
      const path = [...card, "addresses", cards.position];
      const address = parseCidr(draft.text(path))?.address;
      if (address === undefined) continue;
      const holder = isInRange(pool, address) ? "loadBalancer.pool" : holders.get(address);
      if (holder === undefined) {
        holders.set(address, name);
        continue;
      }
      const message = `${formatPath(path)} is ${draft.text(path)}, an address of ${holder}`;
      draft.problem(path, { message, hint: "choose an unused address" });
    }
  }
}
