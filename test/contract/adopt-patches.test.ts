import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { withNewMachines } from "../../src/spec/adoption.ts";
import { minorOf } from "../../src/spec/versions.ts";
import { splitDocuments } from "../../src/clients/talos/config-text.ts";
import { installerImage } from "../../src/clients/talos/install-config.ts";
import { PROXMOX_ENVIRONMENT } from "../../src/clients/talos/node-environment.ts";
import { findConfigProblems } from "../../src/clients/talos/validate.ts";
import { adopt, type Home, talos, tool } from "../fixtures/adopted-home.ts";

const SCHEMATIC = "ab".repeat(32);

const CLASSIC: Home = {
  contract: "v1.9",
  link: "ens18",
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
      link: "eth0",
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
    expect(replaced).toBe(await render(castle, "oak"));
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
      expect(await findConfigProblems(tool, edited, PROXMOX_ENVIRONMENT)).toEqual([]);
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
