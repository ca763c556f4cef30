import { describe, expect, it } from "vitest";
import { Nodes } from "../../src/clients/kubernetes/model/core.ts";
import { listNodeDifferences } from "../../src/cluster/node/node-differences.ts";
import { withNewMachines } from "../../src/spec/adoption.ts";
import type { Castle, MachinePatch } from "../../src/spec/castle.ts";
import { omitAt } from "../../src/spec/config-tree.ts";
import { recordInheritance } from "../../src/spec/edit/inheritance.ts";
import { layoutOf } from "../../src/spec/edit/layout.ts";
import { editLayout } from "../../src/spec/edit/spec-edit.ts";
import { known } from "../../src/spec/known.ts";
import { listLinkAddresses, listLinks } from "../../src/spec/patch-links.ts";
import { minorOf } from "../../src/spec/versions.ts";
import { warnings } from "../../src/spec/warnings.ts";
import { Secret } from "../../src/support/secret.ts";
import { splitDocuments } from "../../src/clients/talos/config-text.ts";
import { PROXMOX_ENVIRONMENT } from "../../src/clients/talos/node-environment.ts";
import { findConfigProblems } from "../../src/clients/talos/validate.ts";
import { adopt, type Home, talos, tool } from "../fixtures/adopted-home.ts";

type Adopted = Awaited<ReturnType<typeof adopt>>;

const KEY = "yAnz5TF+lXXJte14tji3zlMNq+hd2rYUIgJBgB3fBmk=";

/** Edits castle.yaml as scale and shift do. @param pools the last number of each address */
async function lay({ text, castle }: Adopted, pools: Record<string, number[]>, vip = castle.network.vip) {
  const nodes = new Map(layoutOf(castle).nodes);
  for (const [pool, numbers] of Object.entries(pools))
    nodes.set(
      pool,
      numbers.map((last) => `192.0.2.${last}`),
    );
  const edited = editLayout(text, "castle.yaml", { ...layoutOf(castle), nodes, vip }, castle.files);
  const result = recordInheritance(edited, castle, "castle.yaml");
  const renewed = renew(result.castle);
  expect(await findConfigProblems(tool, renewed, PROXMOX_ENVIRONMENT)).toEqual([]);
  return { ...result, castle: renewed };
}

const renew = (castle: Castle) => withNewMachines(castle, ["oak", "elm", "ash"]);
const findNode = ({ nodes }: Castle, last: number) =>
  known(nodes.find(({ address }) => address === `192.0.2.${last}`));
const readLinks = (config: string) => listLinks(splitDocuments(config).map((content) => ({ content })));

const BONDED: Home = {
  contract: "v1.10",
  link: "bond0",
  endpoint: "https://192.0.2.5:6443",
  all: `
    machine: { network: { hostname: NAME, interfaces: [{ interface: bond0, mtu: 9000, bond: { mode: active-backup, deviceSelectors: [{ permanentAddr: "MAC" }] }, addresses: [ADDRESS/24, "fd00:1::NUMBER/64"], routes: [{ network: 0.0.0.0/0, gateway: 192.0.2.1 }, { network: "fd00:7::/64", gateway: "fe80::7" }], vlans: [{ vlanId: 30, addresses: [10.30.0.NUMBER/24], routes: [{ network: 10.31.0.0/24, gateway: 10.30.0.1 }] }] }] } }
    machine: { nodeLabels: { topology.kubernetes.io/zone: HOST }, kubelet: { nodeIP: { validSubnets: [ADDRESS/32] } } }`,
  controlplane: `
    machine: { network: { interfaces: [{ interface: bond0, vip: { ip: 192.0.2.5 } }, { interface: wg0, addresses: [10.9.0.1/24], wireguard: { privateKey: "${KEY}" } }] } }
    ExtensionServiceConfig, name: tailscale, environment: [TS_AUTHKEY=hunter2-mesh]`,
  live: { platform: "metal" },
};

describe("a node with a bond, a VLAN, and a tunnel", async () => {
  const home = await adopt(BONDED);

  it("has the same configuration on a new machine", async () => {
    expect(await home.render(renew(home.castle), "oak")).toBe(await home.render(home.castle, "oak"));
    expect(home.notes.join()).not.toContain("a new machine would");
  });

  it("gives an added node its links and routes, but nothing that identifies it", async () => {
    const { castle, text } = await lay(home, { controlPlanes: [11, 21, 22] });
    const node = findNode(castle, 21);
    const config = await home.render(castle, node.name);
    expect(text).toContain(`${node.name}: { like: oak }`);
    expect(readLinks(config)).toMatchObject([
      {
        mtu: 9000,
        bond: { deviceSelectors: [{ permanentAddr: node.mac.toLowerCase() }] },
        addresses: ["192.0.2.21/24"],
        routes: [{ gateway: "192.0.2.1" }, { gateway: "fe80::7" }],
        vip: { ip: "192.0.2.5" },
      },
      { vlanId: 30 },
    ]);
    for (const own of [`hostname: ${node.name}`, "zone: pve2", "192.0.2.21/32"])
      expect(config).toContain(own);
    for (const other of [KEY, "hunter2", ": oak", "192.0.2.11", "10.30.0.", "fd00:1::"])
      expect(config).not.toContain(other);
    const differences = listNodeDifferences(
      { node: findNode(castle, 11), state: home.cluster.nodes[0], object: undefined },
      { castle, node, config: new Secret(config), keepsMachine: false },
    ).join("\n");

    expect(differences).toMatch(/lack the link wg0$/m);
    expect(differences).toContain("lack the addresses of the link bond0.30");
    expect(differences).toContain("lack ExtensionServiceConfig/tailscale");
    expect([KEY, "hunter2"].filter((secret) => differences.includes(secret))).toEqual([]);
  });

  it("follows a shift of its address and the VIP", async () => {
    const { castle } = await lay(home, { controlPlanes: [111], workers: [112, 113] }, "192.0.2.105");
    const config = await home.render(castle, "oak");
    expect(readLinks(config)[0]).toMatchObject({
      addresses: ["192.0.2.111/24", "fd00:1::11/64"],
      vip: { ip: "192.0.2.105" },
    });
    expect(config).not.toMatch(/192\.0\.2\.(11|5)\b/);
  });
});

describe.each([
  ["by default", "v1.9", ""],
  [
    "in v1alpha1",
    "v1.11",
    "machine: { network: { interfaces: [{ deviceSelector: { physical: true }, dhcp: true, mtu: 9000 }] } }",
  ],
  [
    "in a document",
    "v1.12",
    "LinkAliasConfig, name: lan, selector: { match: 'mac(link.permanent_addr) == \"MAC\"' }\nDHCPv4Config, name: lan",
  ],
])("a node that runs DHCP %s", (_, contract, all) => {
  it("keeps it with its name, and nodes that castle gives an address do not run it", async () => {
    const home = await adopt({ contract, all, link: "ens18", live: { platform: "metal", usesDhcp: true } });
    const { castle } = await lay(home, { workers: [12, 33, 14] });
    const [kept, ...others] = await Promise.all(
      [12, 33, 14].map((last) => home.render(castle, findNode(castle, last).name)),
    );
    expect(home.notes.join()).not.toContain("a new machine would");
    expect(kept).toMatch(/dhcp: true|DHCPv4Config/);
    expect(kept).toContain("hostname: elm");
    expect(others.map((config) => readLinks(config).flatMap(listLinkAddresses))).toEqual([
      ["192.0.2.33/24"],
      ["192.0.2.14/24"],
    ]);
    for (const config of others) {
      expect(config).not.toMatch(/dhcp: true|DHCPv4Config|02:00:00:00:00:01/);
      expect(config).toMatch(/nameservers:\s+- (address: )?192\.0\.2\.2/);
    }
  });
});

describe.runIf(minorOf(talos) >= 14)("a configuration for Talos 1.14 that was written by hand", () => {
  const labels = { "node-role.kubernetes.io/control-plane": "", "topology.kubernetes.io/zone": "cellar" };
  const written = [
    {
      kind: "KubeNetworkConfig",
      dnsDomain: "cluster.local",
      podSubnets: ["10.50.0.0/16"],
      serviceSubnets: ["10.96.0.0/12"],
    },
    { kind: "KubeNodeConfig", labels },
    { kind: "KubeProxyConfig", enabled: false },
    { kind: "ResolverConfig", nameservers: [{ address: "192.0.2.2" }], hostDNS: { enabled: true } },
    { kind: "WireguardConfig", name: "wg0", privateKey: KEY, addresses: [{ address: "10.9.0.1/24" }] },
  ].map((document) => ({ apiVersion: "v1alpha1", ...document }));
  const unwritten =
    "machine.features machine.nodeLabels cluster.network cluster.proxy cluster.apiServer cluster.discovery";
  const edit = (documents: readonly MachinePatch[]) => [
    ...documents
      .filter(({ kind = "CAConfig" }) =>
        /CAConfig|Cluster|Account|Identity|Encryption|Kubelet/.test(String(kind)),
      )
      .map((document) => unwritten.split(" ").reduce(omitAt, document)),
    ...written,
  ];

  it.each(["v1.11", "v1.14"])(
    "keeps what it leaves out on every new node, with its secrets as in %s",
    async (contract) => {
      const home = await adopt({ contract, edit, isSingle: true });
      expect(home.castle.network).toMatchObject({ cni: "none", kubeProxy: false });
      expect(
        warnings(home.castle)
          .map(({ message }) => message)
          .join(),
      ).not.toMatch(/no Service|Pending/);
      expect([...home.patches.values.values()].map((value) => value.reveal())).toEqual([KEY]);
      const { castle } = await lay(home, { controlPlanes: [11, 21, 22], workers: [31] });
      expect(castle.nodes.map(({ workloads }) => workloads)).not.toContain(false);
      for (const last of [11, 21, 31]) {
        const config = await home.render(castle, findNode(castle, last).name);
        expect(config).toMatch(/KubeNetworkConfig/);
        expect(config).toMatch(/hostDNS:\s+enabled: true/);
        expect(config).not.toMatch(/Flannel|NoSchedule|PodSecurity/);
        expect([config.includes(KEY), config.includes("control-plane")]).toEqual([last === 11, last !== 31]);
        expect(config.includes("zone: cellar")).toBe(findNode(castle, last).host === "pve1");
      }
    },
  );
});

it("names what a node has from outside its configuration", async () => {
  const unconfigured = [
    { title: "the default route via 192.0.2.1", words: ["192.0.2.1"], layer: "platform" },
    { title: "the address fd00::11/64 on eth0", words: ["fd00::11/64"], layer: "platform" },
  ] as const;
  const object = Nodes.shape.parse({
    metadata: {
      name: "oak",
      uid: "1",
      labels: { "kubernetes.io/os": "linux", zigbee: "true", room: "attic" },
    },
    spec: { taints: [{ key: "gpu", effect: "NoSchedule" }] },
    status: {},
  });
  const commandLine = new Secret("talos.platform=openstack talos.config=https://me:hunter2@example.org/oak");
  const live = { platform: "openstack", unconfigured, object, commandLine };
  const { notes } = await adopt({
    contract: "v1.11",
    all: "machine: { nodeLabels: { room: attic } }",
    isSingle: true,
    live,
  });
  expect(notes.filter((note) => /a new machine would (lack|have)/.test(note))).toEqual(
    [
      /platform nocloud instead of openstack/,
      /arguments talos\.config$/,
      /fd00::11\/64/,
      /labels zigbee=true,/,
      /taints gpu:NoSchedule/,
    ].map((pattern) => expect.stringMatching(pattern)),
  );
});
