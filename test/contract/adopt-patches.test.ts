import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { parse } from "yaml";
import { runTalosctl } from "../../src/talos/talosctl.ts";
import {
  draftSections,
  formatSpec,
  type LiveCluster,
  readClusterName,
} from "../../src/operations/adopt/draft-spec.ts";
import { draftAdoption, parseDraft } from "../../src/operations/adopt/draft.ts";
import type { LiveNode } from "../../src/operations/adopt/read-nodes.ts";
import { reviewAdoption } from "../../src/operations/adopt/review.ts";
import { withNewMachines } from "../../src/spec/adoption.ts";
import type { Castle, Role } from "../../src/spec/castle.ts";
import { minorOf } from "../../src/spec/versions.ts";
import { Secret } from "../../src/support/secret.ts";
import { splitDocuments } from "../../src/talos/config-text.ts";
import { renderConfigs } from "../../src/talos/config.ts";
import { installerImage } from "../../src/talos/install-config.ts";
import { RACK_ENVIRONMENT } from "../../src/talos/node-environment.ts";
import { findConfigFaults } from "../../src/talos/validate.ts";
import { partOrSkip, partsStore } from "../fixtures/parts.ts";

const folder = await mkdtemp(join(tmpdir(), "castle-adopt-"));
afterAll(() => rm(folder, { recursive: true }));
const tool = { path: (await partOrSkip("talosctl")) ?? "talosctl", folder };
const secrets = join(folder, "secrets.yaml");
await runTalosctl(tool, ["gen", "secrets", "--output-file", secrets]);
const talos = partsStore.part("talosctl").version;
const review = () => ({ obstacles: [], notes: [], suggestions: [] });
const SCHEMATIC = "ab".repeat(32);

interface Home {
  readonly contract: string;
  readonly endpoint?: string;
  /** One patch a line, without its braces. NAME and ADDRESS are the node's. */
  readonly all?: string;
  readonly controlplane?: string;
  readonly worker?: string;
  readonly live?: Partial<LiveNode>;
  /** The nodes that have no VM. */
  readonly physical?: readonly string[];
}

/** A control plane and two workers on Proxmox, configured by talosctl alone. */
async function describeHome(home: Home): Promise<LiveCluster> {
  const generate = async (name: string, role: Role, index: number): Promise<LiveNode> => {
    const [address, mac] = [`192.0.2.${11 + index}`, `02:00:00:00:00:0${index}`];
    const toFlags = (flag: string, lines = "") =>
      (lines.replaceAll("NAME", name).replaceAll("ADDRESS", address).match(/\S.*/g) ?? []).map(
        (line) => `${flag}={ ${line.replace(/^(\w+Config)\b/, "apiVersion: v1alpha1, kind: $1")} }`,
      );
    const patches = [
      ...toFlags("--config-patch", home.all),
      ...toFlags(`--config-patch-${role === "worker" ? role : "control-plane"}`, home[role]),
    ];
    const file = join(await mkdtemp(join(folder, "node-")), "config.yaml");
    await runTalosctl(tool, [
      "gen",
      "config",
      "Our Home",
      home.endpoint ?? "https://192.0.2.11:6443",
      `--with-secrets=${secrets}`,
      `--talos-version=${home.contract}`,
      "--kubernetes-version=1.34.4",
      `--output-types=${role}`,
      `--output=${file}`,
      ...patches,
    ]);
    const route = { gateway: "192.0.2.1", link: "eth0" };
    return {
      name,
      role,
      address,
      mac,
      prefix: "24",
      cards: [],
      usesDhcp: false,
      talos,
      kubelet: "v1.34.4",
      architecture: "amd64",
      platform: "nocloud",
      schematic: undefined,
      extensions: [],
      secureBoot: false,
      config: new Secret(await readFile(file, "utf8")),
      network: { addresses: [], macs: new Map(), dhcpLinks: [], vips: [], route, nameServers: ["192.0.2.2"] },
      systemDisk: "/dev/sda",
      ...home.live,
    };
  };
  const nodes = await Promise.all([
    generate("oak", "controlplane", 0),
    generate("elm", "worker", 1),
    generate("ash", "worker", 2),
  ]);
  const machines = nodes.map(({ name, mac }, index) => {
    const settings = { vmid: 300 + 7 * index, mac, cores: 2, memory: "4GiB", disk: "20GiB" };
    const machine = {
      host: "pve1",
      bridge: "vmbr0",
      datastore: "tank",
      vlan: undefined,
      mtu: undefined,
      omitted: [],
    };
    return [name, { ...machine, settings }] as const;
  });
  const survey = {
    machines: new Map(machines.filter(([name]) => !home.physical?.includes(name))),
    hosts: ["pve1"],
    imageDatastore: "local",
    review,
  };
  if (survey.machines.size === 0) return { nodes, survey: undefined };
  return { nodes, survey, proxmox: { endpoint: "https://pve.invalid:8006" } };
}

async function adopt(home: Home) {
  const cluster = await describeHome(home);
  const outline = parseDraft(
    formatSpec(draftSections(readClusterName(cluster.nodes[0]), cluster, new Map())),
  );
  const draft = await draftAdoption(tool, cluster, outline);
  const found = await reviewAdoption(tool, cluster, draft);
  expect(found.obstacles).toEqual([]);
  expect(found.notes.filter((note) => note.includes("before castle replace"))).toEqual([]);
  const render = async (castle: Castle, name: string) =>
    (await renderConfigs(tool, castle, RACK_ENVIRONMENT, draft)).nodes.get(name)?.reveal() ?? "";
  const read = (name: string) => draft.patches.files.get(`our-home.patches/${name}.yaml`) ?? "";
  return { ...draft, ...found, spec: parse(draft.text), read, render };
}

const CLASSIC: Home = {
  contract: "v1.9",
  endpoint: "https://k8s.home.example:6443",
  all: `
    machine: { network: { hostname: NAME, nameservers: [192.0.2.2], interfaces: [{ interface: ens18, addresses: [ADDRESS/24], routes: [{ network: 0.0.0.0/0, gateway: 192.0.2.1 }] }] } }
    machine: { install: { disk: /dev/vda, image: "ghcr.io/siderolabs/installer:v1.9.0" }, sysctls: { vm.nr_hugepages: "1024" } }
    machine: { features: { hostDNS: { forwardKubeDNSToHost: false } }, registries: { config: { ghcr.io: { auth: { username: me, password: hunter2-registry } } } } }
    machine: { files: [{ path: /var/x.sh, op: create, permissions: 420, content: "echo \${HOME} \${secret:x} hunter2-file" }] }
    cluster: { network: { cni: { name: none }, podSubnets: [10.42.0.0/16] } }
    ExtensionServiceConfig, name: tailscale, environment: [TS_AUTHKEY=hunter2-mesh]`,
  controlplane: `
    cluster: { allowSchedulingOnControlPlanes: true, proxy: { disabled: true }, etcd: { advertisedSubnets: [ADDRESS/32] } }
    machine: { nodeLabels: { node.kubernetes.io/exclude-from-external-load-balancers: { $patch: delete } } }
    cluster: { apiServer: { admissionControl: [{ name: PodSecurity, configuration: { exemptions: { namespaces: [longhorn-system] } } }] } }
    cluster: { inlineManifests: [{ name: first, contents: "kind: Secret\\nstringData: { a: hunter2-inline }" }] }`,
  worker:
    "machine: { kubelet: { extraMounts: [{ destination: /var/lib/longhorn, type: bind, source: /var/lib/longhorn, options: [bind, rw] }] } }",
  live: { platform: "metal", schematic: SCHEMATIC, extensions: ["siderolabs/tailscale"], secureBoot: true },
};

describe("the patches of an adopted cluster", () => {
  it("are none for the defaults of talosctl", async () => {
    const { read, spec } = await adopt({ contract: "v1.12" });
    expect(spec.adopted.nodes.oak).toEqual({
      contract: expect.stringMatching(/^v1\.1[23]$/),
      platform: "nocloud",
    });
    expect(parse(read("all"))).toEqual({ cluster: { clusterName: "Our Home" } });
    expect(spec.network).toMatchObject({ vip: "off", dns: ["192.0.2.2"] });
  });

  it("have each setting of a v1alpha1 configuration once, and no credential", async () => {
    const { read, spec, text, patches, castle, render, notes, suggestions } = await adopt(CLASSIC);
    expect(read("all")).toContain("vm.nr_hugepages");
    expect(read("workers")).toContain("extraMounts");
    expect(read("control-planes")).toContain("longhorn-system");
    expect(read("nodes/oak")).toContain("advertisedSubnets");
    expect(read("adopted/elm")).toContain("ens18");
    expect([text, ...patches.files.values()].join()).not.toContain("hunter2");
    expect(spec.network.endpoint).toBe("https://k8s.home.example:6443");
    expect(castle.network).toMatchObject({ cni: "none", kubeProxy: false });
    expect(notes.join()).toContain("schematic");
    expect(suggestions.join()).toContain("validSubnets");

    const [oak] = castle.nodes;
    expect(oak && installerImage(castle, oak, "v1.99.0")).toBe(
      `factory.talos.dev/metal-installer-secureboot/${SCHEMATIC}:v1.99.0`,
    );
    const replaced = await render(withNewMachines(castle, ["oak"]), "oak");
    for (const kept of ["hunter2-registry", "echo ${HOME} ${secret:x}", "10.42.0.0/16"])
      expect(replaced).toContain(kept);
    for (const dropped of ["ens18", "/dev/vda", "metal-installer"]) expect(replaced).not.toContain(dropped);
    expect(replaced.match(/- kube-system/g)).toHaveLength(1);
  });

  it.each([
    [["ash"], "proxmox"],
    [["oak"], "proxmox"],
    [["oak", "elm", "ash"], "none"],
  ])("describe %j as physical machines, with the hypervisor %s", async (physical, kind) => {
    const { castle } = await adopt({
      ...CLASSIC,
      physical,
      live: { platform: "metal", architecture: "arm64", diskIdentity: { serial: "0042" } },
    });
    const metal = { disk: { serial: "0042" }, architecture: "arm64" };
    expect(castle.hypervisor.kind).toBe(kind);
    expect(castle.nodes.filter((node) => node.metal !== undefined)).toMatchObject(
      physical.map((name) => ({ name, metal })),
    );
  });

  it("reproduce lists that were replaced, defaults that were removed, and images from a mirror", async () => {
    const { castle, render } = await adopt({
      contract: "v1.11",
      all: `machine: { features: { kubePrism: { $patch: delete } }, kubelet: { image: "mirror.example/kubelet:v1.34.4" } }`,
      controlplane: `
        cluster: { apiServer: { admissionControl: { $patch: delete }, certSANs: { $patch: delete } } }
        cluster: { apiServer: { certSANs: [b.example, a.example], auditPolicy: { apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{ level: None }] } } }`,
    });
    expect(await render({ ...castle, kubernetes: { version: "v1.35.1" } }, "elm")).toContain(
      "mirror.example/kubelet:v1.35.1",
    );
  });

  it.runIf(minorOf(talos) >= 14)(
    "reproduce the documents of Talos 1.14, which keys of castle.yaml then extend",
    async () => {
      const { castle, render, read } = await adopt({
        contract: "v1.14",
        all: `
        HostnameConfig, hostname: NAME, auto: "off"
        DHCPv4Config, name: ens18
        KubeletConfig, config: { maxPods: 200 }
        KubeNetworkConfig, podSubnets: [10.244.0.0/16, "fd00:10::/56"], serviceSubnets: [10.96.0.0/12, "fd00:20::/112"]
        VolumeConfig, name: EPHEMERAL, encryption: { provider: luks2, keys: [{ slot: 0, static: { passphrase: hunter2-disk } }] }`,
        controlplane: `
        KubeFlannelCNIConfig, $patch: delete
        KubeProxyConfig, enabled: false
        KubeNodeConfig, taints: { node-role.kubernetes.io/control-plane: { $patch: delete } }
        KubeAdmissionControlConfig, name: PodSecurity, configuration: { exemptions: { namespaces: [rook-ceph] } }
        KubeAuthenticationConfig, configuration: { anonymous: { enabled: false } }`,
      });
      expect(read("all")).not.toContain("hunter2");
      expect(castle.network).toMatchObject({ cni: "none", kubeProxy: false });
      expect(castle.nodes[0]?.workloads).toBe(true);
      const edited = {
        ...castle,
        gitops: { branch: "main", path: "castle" },
        monitoring: { prometheus: true, grafana: false },
        nodes: castle.nodes.map((node) => ({
          ...node,
          labels: { room: "attic" },
          taints: [{ key: "a", effect: "NoSchedule" as const }],
        })),
      };
      expect(await findConfigFaults(tool, edited, RACK_ENVIRONMENT)).toEqual([]);
      const documents = splitDocuments(await render(edited, "oak"));
      expect(documents.find(({ kind }) => kind === "KubeNodeConfig")).toMatchObject({
        labels: { room: "attic" },
      });
      const replaced = await render(withNewMachines(castle, ["oak"]), "oak");
      expect([replaced.match(/- kube-system/g)?.length, replaced.match(/- rook-ceph/g)?.length]).toEqual([
        1, 1,
      ]);
    },
  );
});
