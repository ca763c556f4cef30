import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { parse } from "yaml";
import { compareConfigs, needsReboot } from "../../src/cluster/node/config-diff.ts";
import type { Castle, CastleNode, UserPatch } from "../../src/spec/castle.ts";
import { getAt } from "../../src/spec/config-tree.ts";
import { identifyDocument } from "../../src/spec/patch-translation.ts";
import { run } from "../../src/support/run.ts";
import { patchRole } from "../../src/clients/talos/apply-patches.ts";
import {
  readComponentImages,
  readInstallerImage,
  withComponentImages,
  withInstallerImage,
} from "../../src/clients/talos/component-images.ts";
import { splitDocuments, withoutVip } from "../../src/clients/talos/config-text.ts";
import { generateRoles } from "../../src/clients/talos/config.ts";
import { findConflicts } from "../../src/clients/talos/conflicts.ts";
import { PROXMOX_ENVIRONMENT as proxmox } from "../../src/clients/talos/node-environment.ts";
import { buildPatches } from "../../src/clients/talos/patches.ts";
import { generateSecrets } from "../../src/clients/talos/secrets.ts";
import { versions } from "../../src/support/versions.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { fortressNode, fortressOnProxmox as fortress } from "../fixtures/talos/castle.ts";

const folder = await mkdtemp(join(tmpdir(), "castle-patches-"));
afterAll(() => rm(folder, { recursive: true }));
const tool = { path: (await partOrSkip("talosctl")) ?? "talosctl", folder };
const base: Castle = {
  ...fortress,
  talos: { ...fortress.talos, version: versions.talos },
  network: { ...fortress.network, ntp: ["192.168.1.2"] },
  gitops: { branch: "main", path: "clusters/fortress" },
  monitoring: { prometheus: true, grafana: false },
};
const plane = fortressNode("controlplane", 1);
const worker = fortressNode("worker", 1);
const EXCLUDED = "node.kubernetes.io/exclude-from-external-load-balancers";
await generateRoles(tool, base, { bundle: await generateSecrets(tool, "v1.6") }, folder);

/** One patch a line, without its braces; `KIND, …` is a document. */
function withPatches(text: string): Castle {
  const patches = (text.match(/\S.*/g) ?? []).map((line): UserPatch => {
    const fields = line.replace(/^\w+Config\b/, "apiVersion: v1alpha1, kind: $&");
    return { content: parse(line.startsWith("[") ? line : `{ ${fields} }`), origin: { path: [] } };
  });
  return { ...base, talos: { ...base.talos, patches } };
}

async function render(castle: Castle, node = plane): Promise<string> {
  const { stdout, rejections } = await patchRole(tool, folder, node, buildPatches(castle, node, proxmox));
  expect(rejections).toEqual([]);
  return stdout;
}

/** The v1alpha1 document with the others under their ids, after Talos' strict validation. */
async function validate(config: string): Promise<object> {
  const file = join(folder, "config.yaml");
  await writeFile(file, config);
  await run(tool.path, ["validate", "--strict", "--mode=cloud", `--config=${file}`]);
  const [v1alpha1, ...others] = splitDocuments(config);
  return { ...v1alpha1, ...Object.fromEntries(others.map((other) => [identifyDocument(other), other])) };
}

const selectMoved = (config: string) =>
  new Set(
    splitDocuments(config).filter(({ kind }) =>
      /^Kube(\w+CA|Admission|Au|Etcd|Flannel|Service)|^DiscoveryService/.test(String(kind)),
    ),
  );

const patchCard = (mac: string, fields: string) =>
  `machine: { network: { interfaces: [{ deviceSelector: { hardwareAddr: "${mac.toLowerCase()}" }, ${fields} }] } }`;

const unpatched = await render(base);

describe("a patch", () => {
  it.each<[string, Record<string, unknown>]>([
    [
      "HostnameConfig, hostname: fortress-cp-1.lan, auto: off",
      { "machine.network.hostname": "fortress-cp-1.lan" },
    ],
    [
      "machine: { network: { nameservers: [192.0.2.53] }, time: { servers: [ntp.lan] } }",
      { "machine.network.nameservers": ["192.0.2.53"], "machine.time.servers": ["ntp.lan"] },
    ],
    [
      "ResolverConfig, nameservers: [{ address: 192.0.2.53 }], hostDNS: { forwardKubeDNSToHost: false }",
      {
        "machine.network.nameservers": ["192.0.2.53"],
        "machine.features.hostDNS": { enabled: true, forwardKubeDNSToHost: false },
      },
    ],
    [
      "ResolverConfig, searchDomains: { domains: [lan] }",
      { "ResolverConfig.nameservers": [{ address: "192.168.1.1" }] },
    ],
    [
      "ResolverConfig, nameservers: [{ address: 192.0.2.53, protocol: DoT, tlsServerName: dns.lan }]",
      {
        "ResolverConfig.nameservers": [{ address: "192.0.2.53", protocol: "DoT", tlsServerName: "dns.lan" }],
      },
    ],
    [
      `ResolverConfig, nameservers: [{ address: 192.0.2.53 }]
      machine: { network: { nameservers: { $patch: delete } } }`,
      { "machine.network.nameservers": ["192.0.2.53"] },
    ],
    ["TimeSyncConfig, bootTimeout: 1m", { "TimeSyncConfig.ntp.servers": ["192.168.1.2"] }],
    ["TimeSyncConfig, ntp: { servers: [ntp.lan] }", { "TimeSyncConfig.ntp.servers": ["ntp.lan"] }],
    ["TimeSyncConfig, ptp: { devices: [/dev/ptp0] }", { "TimeSyncConfig.ntp": undefined }],
    [
      `KubeletConfig, config: { maxPods: 150, podPidsLimit: 900 }
      machine: { kubelet: { extraConfig: { maxPods: 200 }, extraMounts: [{ source: /var/a, destination: /var/a }] } }`,
      { "machine.kubelet.extraConfig": { httpCheckFrequency: "1s", maxPods: 200, podPidsLimit: 900 } },
    ],
    [
      "KubeNodeConfig, nodeIP: { validSubnets: [192.168.1.0/24] }",
      { "machine.kubelet.nodeIP.validSubnets": ["192.168.1.0/24"] },
    ],
    [
      `KubeNodeConfig, taints: { node-role.kubernetes.io/control-plane: { $patch: delete } }
      KubeNodeConfig, labels: { a: b, ${EXCLUDED}: { $patch: delete } }`,
      { "cluster.allowSchedulingOnControlPlanes": true, "machine.nodeLabels": { ...plane.labels, a: "b" } },
    ],
    [
      "KubeNodeConfig, nodeIP: { validSubnets: [fd00::/64] }",
      { "machine.kubelet.nodeIP.validSubnets": [`${plane.address}/32`, "fd00::/64"] },
    ],
    ["KubeProxyConfig, enabled: false", { "cluster.proxy.disabled": true }],
    [
      "KubeProxyConfig, mode: nftables, config: { metricsBindAddress: 0.0.0.0 }",
      { "KubeProxyConfig.mode": "nftables" },
    ],
    ["KubeFlannelCNIConfig, $patch: delete", { "cluster.network.cni.name": "none" }],
    [
      "KubeFlannelCNIConfig, backendMTU: 1400",
      { "KubeFlannelCNIConfig.backendType": "vxlan", "KubeNetworkConfig.podSubnets": ["10.244.0.0/16"] },
    ],
    [
      "KubeNetworkConfig, podSubnets: [10.42.0.0/16], nodeCIDRMaskSizeIPv4: 23",
      { "KubeNetworkConfig.podSubnets": ["10.42.0.0/16"], "KubeFlannelCNIConfig.backendPort": 4789 },
    ],
    [
      "KubeNetworkConfig, nodeCIDRMaskSizeIPv4: 23\nKubeFlannelCNIConfig, $patch: delete",
      { KubeFlannelCNIConfig: undefined },
    ],
    [
      "KubeAPIServerConfig, certExtraSANs: [api.lan]",
      { "cluster.apiServer.certSANs": ["192.168.1.210", "127.0.0.1", plane.address, "api.lan"] },
    ],
    [
      "KubeAuthenticationConfig, configuration: { jwt: [] }",
      {
        "KubeAPIServerConfig.extraArgs.shutdown-watch-termination-grace-period": "10s",
        "KubeAuthorizerConfig/rbac.type": "RBAC",
        "KubeAdmissionControlConfig/PodSecurity.configuration.defaults.enforce": "baseline",
      },
    ],
    [
      "KubeAuthorizerConfig, name: hook, type: Webhook, webhook: { timeout: 3s }",
      { "KubeAuthorizerConfig/node.type": "Node" },
    ],
    [
      "KubeAdmissionControlConfig, name: PodSecurity, $patch: delete",
      { "cluster.apiServer.admissionControl": undefined },
    ],
    [
      "KubeAuditPolicyConfig, configuration: { rules: [{ level: None }] }",
      { "cluster.apiServer.auditPolicy.rules": [{ level: "None" }] },
    ],
    [
      "KubeControllerManagerConfig, extraArgs: { kube-api-qps: '5' }\nKubeSchedulerConfig, enabled: false",
      {
        "cluster.controllerManager.extraArgs.kube-api-qps": "5",
        "machine.controlPlane.scheduler.disabled": true,
      },
    ],
    [
      "KubeClusterConfig, endpoint: https://api.lan:6443",
      { "cluster.controlPlane.endpoint": "https://api.lan:6443" },
    ],
    ["KubePrismConfig, tlsServerName: api.lan", { "KubePrismConfig.port": 7445 }],
    [
      "KubeTalosAPIAccessConfig, allowedKubernetesNamespaces: [backup]",
      { "KubeTalosAPIAccessConfig.allowedKubernetesNamespaces": ["monitoring", "backup"] },
    ],
    [
      "DiscoveryServiceConfig, name: default, endpoint: https://d.lan/",
      { "DiscoveryServiceConfig/default.endpoint": "https://d.lan/" },
    ],
    ["DiscoveryServiceConfig, name: default, $patch: delete", { "cluster.discovery.enabled": false }],
    [
      "UnattendedInstallConfig, provisioning: { diskSelector: { match: disk.rotational } }",
      { "UnattendedInstallConfig.provisioning": { diskSelector: { match: "disk.rotational" }, wipe: false } },
    ],
    [
      `SysctlConfig, params: { vm.swappiness: "1" }
      [{ op: remove, path: /cluster/apiServer/admissionControl }]`,
      { "cluster.apiServer.admissionControl": undefined, "SysctlConfig.params": { "vm.swappiness": "1" } },
    ],
  ])("%s takes effect, keeps the images and needs no restart", async (patches, expected) => {
    const castle = withPatches(patches);
    const config = await render(castle);
    const result = await validate(config);
    expect(Object.fromEntries(Object.keys(expected).map((path) => [path, getAt(result, path)]))).toEqual(
      expected,
    );
    expect(findConflicts(castle, plane, config)).toEqual([]);
    expect(readComponentImages(config)).toEqual(readComponentImages(unpatched));
    expect(readInstallerImage(config)).toBe(readInstallerImage(unpatched));
    expect(compareConfigs(unpatched, config).filter(({ path }) => needsReboot(path, versions.talos))).toEqual(
      [],
    );
  });

  it.each([plane, worker])("finds the keys and defaults that Talos generates for a $role", async (node) => {
    const { stdout } = await run(tool.path, [
      "gen",
      "config",
      base.name,
      "https://192.168.1.210:6443",
      `--with-secrets=${folder}/secrets.yaml`,
      `--output-types=${node.role}`,
      "--output=-",
    ]);
    const castle = withPatches(`KubeAPIServerCAConfig
      KubeAggregatorCAConfig
      KubeAuthenticationConfig
      KubeEtcdEncryptionConfig
      KubeFlannelCNIConfig
      KubeServiceAccountConfig
      DiscoveryServiceConfig, name: default`);
    const config = await render(castle, node);
    await validate(config);
    expect(selectMoved(config)).toEqual(selectMoved(stdout));
  });

  it("leaves a configuration that upgrades and the VIP's handover can edit", async () => {
    const config = await render(
      withPatches(`KubeAPIServerConfig, startupProbes: false
        UnattendedInstallConfig, provisioning: { diskSelector: { match: disk.rotational } }
        Layer2VIPConfig, name: 192.168.1.210, link: eth0`),
    );
    const installed = withInstallerImage(config, "i:v1.14.9").reveal();
    const upgraded = withComponentImages(installed, { "kube-apiserver": "a:v1.35.0" });
    const result = await validate(withoutVip(upgraded.reveal()).reveal());
    expect(result).toMatchObject({
      KubeAPIServerConfig: { image: "a:v1.35.0" },
      UnattendedInstallConfig: { installer: { image: "i:v1.14.9" } },
    });
    expect(JSON.stringify(result)).not.toMatch(/"vip"|Layer2VIP/);
  });
});

describe("a node with cards, labels and taints", () => {
  const settings: Partial<CastleNode> = {
    workloads: true,
    labels: { "topology.kubernetes.io/zone": "pve1", "node-role.kubernetes.io/db": "" },
    taints: [{ key: "db", effect: "NoSchedule" }],
    nics: [
      { mac: "BC:24:11:00:01:01", bridge: "vmbr1", mtu: 9000, address: "10.0.40.1/24", dhcp: false },
      { mac: "BC:24:11:00:01:02", bridge: "vmbr2", dhcp: true },
    ],
  };
  const node = { ...plane, ...settings };

  it.each([
    ["nodeLabels", settings.labels],
    ["nodeAnnotations", { "castle.dev/cni": "cilium" }],
  ])("keeps the %s that a JSON patch does not name", async (key, kept) => {
    const castle = withPatches(`[{ op: add, path: /machine/${key}, value: { a: b } }]`);
    const config = await render({ ...castle, network: { ...castle.network, cni: "cilium" } }, node);
    expect(await validate(config)).toHaveProperty(["machine", key], { ...kept, a: "b" });
  });

  it("gets what a worker may set", async () => {
    const result = await validate(await render(base, { ...worker, ...settings }));
    expect(result).toHaveProperty("machine.nodeLabels", { "topology.kubernetes.io/zone": "pve1" });
    expect(result).toHaveProperty("machine.kubelet.extraConfig.registerWithTaints", settings.taints);
    expect(getAt(result, "machine.network.interfaces")).toMatchObject([
      { routes: [{ gateway: "192.168.1.1" }] },
      { deviceSelector: { hardwareAddr: "bc:24:11:00:01:01" }, mtu: 9000, addresses: ["10.0.40.1/24"] },
      { dhcp: true, dhcpOptions: { routeMetric: 4097 } },
    ]);
  });

  it.each([
    "",
    "machine: { nodeLabels: { $patch: delete } }",
    `machine: { nodeLabels: { ${EXCLUDED}: { $patch: delete } } }`,
    `[{ op: remove, path: /machine/nodeLabels/${EXCLUDED.replace("/", "~1")} }]`,
  ])("runs pods and load balancers as a control plane, with the patch '%s'", async (patch) => {
    const result = await validate(await render(withPatches(patch), node));
    expect(result).toHaveProperty("machine.nodeLabels", settings.labels);
    expect(result).toHaveProperty("cluster.allowSchedulingOnControlPlanes", true);
  });

  it.each([
    ["machine: { network: { hostname: pantry } }", "names"],
    ["[{ op: replace, path: /machine/network/hostname, value: pantry }]", "names"],
    ["HostnameConfig, auto: stable", "names"],
    ["cluster: { etcd: { advertisedSubnets: [10.0.40.0/24] } }", "nodes.controlPlanes"],
    ["machine: { type: worker }", "nodes.workers"],
    ["KubeAPIServerConfig, apiPort: 443, startupProbes: true", "port"],
    ["KubeletConfig, extraArgs: { register-with-taints: 'a:NoSchedule' }", "taints"],
    [patchCard(node.mac, "vip: { ip: 192.168.1.9 }"), "network.vip"],
    [patchCard("BC:24:11:00:01:01", "addresses: [10.0.40.9/24]"), "nics"],
  ])("refuses %s and points to %s", async (patch, key) => {
    const config = await render(withPatches(patch), node);
    expect(findConflicts(base, node, config)).toMatchObject([{ hint: expect.stringContaining(key) }]);
  });
});
