import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { formatAddress } from "../../../spec/address.ts";
import { run } from "../../../support/run.ts";
import { sha256 } from "../../../support/sha256.ts";
import type { MachineConfig, NetworkCard } from "../machine.ts";

/** The files of a NoCloud drive, as Proxmox generates them at each start. */
export function renderCloudInit({
  name,
  cards,
  nameservers,
}: MachineConfig): Readonly<Record<string, string>> {
  const user = `#cloud-config\n${stringify({ hostname: name, manage_etc_hosts: true, fqdn: name })}`;
  const config = [
    ...cards.flatMap(describeCard),
    ...(nameservers.length === 0 ? [] : [{ type: "nameserver", address: nameservers }]),
  ];
  const network = stringify(
    { version: 1, config },
    { defaultStringType: "QUOTE_SINGLE", defaultKeyType: "PLAIN" },
  );
  return {
    "user-data": user,
    "network-config": network,
    "meta-data": `instance-id: ${sha256(user + network).slice(0, 40)}\n`,
  };
}

/** A card without an address is not listed. */
function describeCard({ mac, address, gateway }: NetworkCard, index: number): readonly object[] {
  if (address === undefined) return [];
  const [ip, prefix] = address.split("/");
  const netmask = formatAddress(2 ** 32 - 2 ** (32 - Number(prefix)));
  const subnet = { type: "static", address: ip, netmask, gateway };
  return [{ type: "physical", name: `eth${index}`, mac_address: mac.toLowerCase(), subnets: [subnet] }];
}

export async function writeCloudInitDrive(config: MachineConfig, file: string): Promise<void> {
  const folder = `${file}.files`;
  await mkdir(folder, { recursive: true });
  for (const [name, text] of Object.entries(renderCloudInit(config)))
    await writeFile(join(folder, name), text);
  await run("genisoimage", ["-quiet", "-iso-level", "3", "-R", "-V", "cidata", "-o", file, folder]);
}
