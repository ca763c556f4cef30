import { expect, test } from "vitest";
import { describeImage } from "../clients/talos/schematic.ts";
import { withNewMachines } from "./adoption.ts";
import { parseOrThrow } from "./edit/spec-edit.ts";
import { isPrivateArg } from "./kernel-args.ts";
import { known } from "./known.ts";
import { listLinks } from "./patch-links.ts";
import { listUserPatches } from "./patch-translation.ts";

/** The new machines of elm, which has this entry, and of ash, which is like it. */
function renew(entry: string, { nics = "", pool = "" } = {}) {
  const text = `castle: home
hypervisor: { proxmox: { endpoint: "https://pve.invalid:8006", node: pve } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1, vip: off }
nodes:
  controlPlanes: { names: [oak], addresses: [192.0.2.11] }
  workers: { names: [elm, ash], addresses: [192.0.2.21, 192.0.2.22], patches: [${pool}] }
  overrides: { elm: { mac: "DE:AD:BE:00:00:01", nics: [${nics}] } }
adopted: { nodes: { elm: { contract: v1.12, ${entry} }, ash: { like: elm } } }`;
  const castle = withNewMachines(parseOrThrow(text, "castle.yaml").castle, ["elm"]);
  const read = (index: number) => {
    const node = known(castle.nodes[index]);
    const patches = listUserPatches(castle, node);
    return {
      node,
      links: listLinks(patches),
      text: JSON.stringify(patches),
      image: describeImage(castle, node),
    };
  };
  return { elm: read(1), ash: read(2) };
}

const patchLink = (fields: string) => `patches: [{ machine: { network: { interfaces: [{ ${fields} }] } } }]`;
const LEASING = { nics: "{ bridge: vmbr1, dhcp: true }" };

test("a second card with a default route keeps its address", () => {
  const card =
    "interface: eth1, addresses: [198.51.100.5/24], routes: [{ gateway: 198.51.100.1, metric: 2048 }]";
  const { elm } = renew(`platform: nocloud, ${patchLink(card)}`, {
    nics: "{ bridge: vmbr1, addresses: [198.51.100.5/24] }",
  });
  expect(elm.links).toMatchObject([{ interface: "eth1", addresses: ["198.51.100.5/24"] }]);
});

test.each([
  patchLink("interface: eth1, dhcp: true"),
  "link: eth0, patches: [{ apiVersion: v1alpha1, kind: DHCPv4Config, name: eth1 }]",
  "link: eth0",
])("a second card keeps DHCP with %s", (entry) => {
  const { ash } = renew(`platform: nocloud, ${entry}`, LEASING);
  expect(ash.text).toMatch(/"dhcp":true|DHCPv4Config/);
  expect(ash.links.filter((link) => "addresses" in link)).toMatchObject([
    { deviceSelector: { hardwareAddr: ash.node.mac.toLowerCase() } },
  ]);
});

test("an entry without a link has its address on the only link with DHCP", () => {
  const { elm, ash } = renew(
    `platform: metal, ${patchLink("interface: ens18, vlans: [{ vlanId: 20, dhcp: true }]")}`,
  );
  expect(elm.image.meta).toContain('"linkName":"ens18.20"');
  expect(ash.links[1]).toMatchObject({ vlanId: 20, addresses: ["192.0.2.22/24"] });
});

test("a bond from a kernel argument keeps its mode, and an earlier address is dropped", () => {
  const bond = "bond=bond0:ens18,ens19:mode=active-backup";
  const { elm, ash } = renew(
    `platform: metal, link: bond0, kernelArgs: ["${bond}", "ip=192.0.2.99::192.0.2.1:255.255.255.0::bond0:off"]`,
  );
  expect(elm.image).toMatchObject({ kernelArgs: [bond], meta: expect.stringContaining("active-backup") });
  expect(ash.links).toMatchObject([{ interface: "bond0" }]);
});

test("an added node keeps its sibling as a name server, and does not get its provider ID", () => {
  const { ash } = renew(
    "platform: nocloud, patches: [{ machine: { network: { nameservers: [192.0.2.21] } } }]",
    {
      pool: '{ machine: { kubelet: { extraArgs: { provider-id: "proxmox://a/101" } } } }',
    },
  );
  expect(ash.text.match(/192\.0\.2\.21|provider-id/g)).toEqual(["192.0.2.21"]);
});

test("a pattern for the sibling's MAC address selects the added node's card", () => {
  const { ash } = renew(
    `platform: metal, ${patchLink('deviceSelector: { hardwareAddr: "de:ad:be:*" }, dhcp: true')}`,
  );
  expect(ash.links).toMatchObject([{ deviceSelector: { hardwareAddr: ash.node.mac.toLowerCase() } }]);
});

test("of the variables in kernel arguments, only a proxy without a login is public", () => {
  const variables = ["GH_PAT=abc123", "https_proxy=http://proxy:3128", "no_proxy=a;GH_PAT=abc123"];
  expect(variables.map((one) => isPrivateArg(`talos.environment=${one}`))).toEqual([true, false, true]);
});
