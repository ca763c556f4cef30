import { describe, expect, it } from "vitest";
import { type Additions, listMistakes } from "../../../test/fixtures/mistakes.ts";

const cilium = (values: string) => ({ network: `cni: cilium, cilium: { values: { ${values} } }` });
const chart = (values: string) => ({
  network: `cni: none, bootstrap: { chart: { name: cilium, repository: "https://charts.example.org", version: 1.18.2, values: { ${values} } } }`,
});
const PRIVILEGED = "securityContext: { privileged: true }";
const pool = (subnet: string) =>
  cilium(`ipam: { mode: cluster-pool, operator: { clusterPoolIPv4PodCIDRList: [${subnet}] } }`);
const NATIVE = "routingMode: native, ipv4NativeRoutingCIDR: 10.244.0.0/16";
const card = (fields: string) => ({ patches: `{ machine: { network: { interfaces: [{ ${fields} }] } } }` });
const document = (kind: string, fields: string) => `{ apiVersion: v1alpha1, kind: ${kind}, ${fields} }`;
const BLOCK = document("NetworkDefaultActionConfig", "ingress: block");
const rule = (ports: string, source: string, protocol = "tcp") =>
  document(
    "NetworkRuleConfig",
    `name: "${protocol} ${ports}", portSelector: { ports: [${ports}], protocol: ${protocol} }, ingress: [{ ${source} }]`,
  );
const LAN = "subnet: 10.0.2.0/24";
const OTHERS = `${BLOCK}, ${rule("2379-2380, 6443, 10250, 50001", LAN)}, ${rule("4789", LAN, "udp")}`;

describe("Cilium's values", () => {
  it.each<[Additions, RegExp]>([
    [
      cilium("routingMode: native, bpf: { masquerade: true }"),
      /^error: .*needs ipv4NativeRoutingCIDR .*10\.244\.0\.0\/16$/,
    ],
    [cilium("extraConfig: { routing-mode: native }"), /^error: .*needs ipv4NativeRoutingCIDR/],
    [cilium(`${NATIVE}, ipv6: { enabled: true }`), /^error: .*needs ipv6NativeRoutingCIDR/],
    [cilium("routingMode: native, ipv4NativeRoutingCIDR: 10.244.0.0"), /^error: .*is not one network/],
    [cilium("routingMode: Native"), /^error: .*neither native nor tunnel/],
    [cilium("autoDirectNodeRoutes: 'true'"), /^error: .*autoDirectNodeRoutes needs native routing/],
    [cilium("loadBalancer: { mode: dsr }"), /^error: .*uses DSR/],
    [cilium("securityContext: { capabilities: { ciliumAgent: [SYS_MODULE] } }"), /^error: .*SYS_MODULE/],
    [chart("ipam: { mode: kubernetes }"), /^warning: .*SYS_MODULE/],
    [chart(PRIVILEGED), /^error: .*10\.0\.0\.0\/8, which overlaps the nodes' network 10\.0\.2\.0\/24/],
    [pool("10.0.0.0/20"), /^error: .*the nodes lose their network/],
    [pool("10.42.0.0/16, 10.0.0.0/16"), /^warning: .*overlaps the nodes' network/],
    [pool("10.100.0.0/16"), /^warning: .*the network of the Services/],
    [
      { ...pool("172.20.0.0/16"), workers: "nics: [{ bridge: vmbr1, addresses: [172.20.9.1/24] }]" },
      /^warning: .*172\.20\.9\.0\/24/,
    ],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    cilium(`${NATIVE}, autoDirectNodeRoutes: true, loadBalancer: { mode: dsr }`),
    cilium("routingMode: native, enableIPv4Masquerade: false"),
    cilium("routingMode: native, ipMasqAgent: { enabled: true }, bpf: { masquerade: true }"),
    cilium("routingMode: native, extraArgs: [--ipv4-native-routing-cidr=10.244.0.0/16]"),
    cilium("tunnelProtocol: geneve, loadBalancer: { mode: hybrid, dsrDispatch: geneve }"),
    chart(`${PRIVILEGED}, ipam: { mode: kubernetes }`),
    pool("10.42.0.0/16"),
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});

describe("subnets", () => {
  it.each<[Additions, RegExp]>([
    [
      { workers: "nics: [{ bridge: vmbr1, addresses: [10.111.3.2/24] }]" },
      /^warning: .*10\.111\.3\.0\/24 overlaps 10\.96\.0\.0\/12/,
    ],
    [
      { workers: "nics: [{ bridge: vmbr1, addresses: [10.200.0.2/9] }]" },
      /10\.244\.0\.0\/16, the network of the pods/,
    ],
    [{ network: "dns: [10.100.0.53]" }, /the name server 10\.100\.0\.53 overlaps/],
    [
      card("interface: eth0, vlans: [{ vlanId: 7, addresses: [10.99.0.4/24] }]"),
      /a link's address 10\.99\.0\.4/,
    ],
    [
      card("interface: eth0, routes: [{ network: 10.101.0.0/16, gateway: 10.0.2.2 }]"),
      /the route to 10\.101/,
    ],
    [{ patches: "{ cluster: { network: { podSubnets: [10.104.0.0/16] } } }" }, /the pods' network 10\.104/],
    [
      {
        patches: `${document("KubeNetworkConfig", "serviceSubnets: [10.96.0.0/12, 'FD00:10::/108']")}, ${document("LinkConfig", "name: eth0, addresses: [{ address: 'fd00:10:0::5/64' }]")}`,
      },
      /fd00:10:0::5\/64 overlaps FD00:10::\/108/,
    ],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    {
      workers: "nics: [{ bridge: vmbr1, addresses: [10.111.3.2/24] }]",
      patches: "{ cluster: { network: { serviceSubnets: [10.43.0.0/16] } } }",
    },
    { workers: "nics: [{ bridge: vmbr1, addresses: [10.112.0.2/24] }]" },
    { network: "dns: [10.96.0.10, 10.0.2.1]" },
    card("interface: eth0, routes: [{ network: 10.0.0.0/8, gateway: 10.0.2.2 }]"),
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});

describe("interface names", () => {
  it.each<[Additions, RegExp]>([
    [
      cilium("devices: [enp+, eno1]"),
      /^warning: .*devices is enp\+, eno1, but castle's machine has only eth0 /,
    ],
    [cilium("nodePort: { directRoutingDevice: eth1 }"), /direct-routing-device is eth1/],
    [{ ...cilium("devices: eth0"), talos: "kernelArgs: [net.ifnames=1]" }, /without net\.ifnames=0/],
    [card("interface: bond0, bond: { interfaces: [eth0, enp3s0] }"), /the patch configures enp3s0/],
    [{ patches: document("VLANConfig", "name: iot, vlanID: 7, parent: eno1") }, /the patch configures eno1/],
    [
      { patches: "{ cluster: { network: { cni: { flannel: { extraArgs: [--iface=ens18] } } } } }" },
      /flannel uses ens18/,
    ],
    [
      {
        rest: "bootstrap: [{ manifests: [{ apiVersion: cilium.io/v2alpha1, kind: CiliumL2AnnouncementPolicy, metadata: { name: lan }, spec: { interfaces: ['^enp[0-9]+'] } }] }]",
      },
      /selects enp\+/,
    ],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    cilium("devices: 'ens+ eth0'"),
    cilium("devices: [e+]"),
    cilium("devices: [bond+]"),
    { ...cilium("devices: ens+"), talos: "kernelArgs: [-net.ifnames]" },
    { workers: `nics: [{ bridge: vmbr1 }], patches: [${card("interface: eth1").patches}]` },
    { patches: `${document("LinkAliasConfig", "name: ens18")}, ${document("LinkConfig", "name: ens18")}` },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});

describe("the firewall", () => {
  it.each<[Additions, RegExp]>([
    [{ patches: OTHERS }, /^error: the firewall closes the Talos API \(TCP 50000\) to everyone/],
    [{ patches: `${OTHERS}, ${rule("50000", LAN, "udp")}` }, /^error: .*to everyone/],
    [{ patches: `${OTHERS}, ${rule("50000", "subnet: '::/0'")}` }, /^error: .*to everyone/],
    [
      { patches: `${OTHERS}, ${rule("50000", "subnet: 10.0.0.0/8, except: 10.0.0.0/16")}` },
      /^warning: .*to 10\.0\.2\.0\/24/,
    ],
    [{ patches: rule("50000", "subnet: 192.168.0.0/24") }, /^warning: .*Talos API/],
    [{ patches: OTHERS, workers: `patches: [${rule("50000", LAN)}]` }, /^error: on attic-cp-1 and 2 more/],
    [{ patches: rule("50001", "subnet: 10.0.2.0/28") }, /^warning: .*reaching trustd \(TCP 50001\) \|/],
    [
      { ...cilium(""), patches: `${OTHERS}, ${rule("50000", LAN)}` },
      /^warning: .*the pod network \(UDP 8472\)/,
    ],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    { patches: `${OTHERS}, ${rule("49000-50000", "subnet: 10.0.2.99/32")}` },
    { patches: rule("10250", LAN) },
    { patches: `${BLOCK}, ${document("NetworkDefaultActionConfig", "ingress: accept")}` },
    { patches: `${BLOCK}, ${document("NetworkDefaultActionConfig", "$patch: delete")}` },
    { patches: `${BLOCK}, ${rule("50000", LAN)}, { machine: { network: { kubespan: { enabled: true } } } }` },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});
