import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { vi } from "vitest";
import { parse, stringify } from "yaml";
import { ProxmoxClient } from "../../../src/clients/machines/proxmox/proxmox-client.ts";
import { Secret } from "../../../src/support/secret.ts";
import { part, partsStore } from "../../fixtures/parts.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";

export const VIP = "192.168.1.50";
export const REGISTRY_PASSWORD = "correct-horse-battery";
const GATEWAY = "192.168.1.1";

/** Nothing about them follows castle's conventions. */
export const MACHINES = [
  {
    name: "oak",
    role: "controlplane",
    address: "192.168.1.51",
    vmid: 310,
    host: "pve1",
    disk: "virtio0",
    options: { name: "talos-one", memory: "3072", cores: "1", sockets: "2", tags: "kubernetes" },
  },
  {
    name: "elm",
    role: "controlplane",
    address: "192.168.1.54",
    vmid: 127,
    host: "pve3",
    disk: "scsi0",
    options: {
      name: "talos-two",
      memory: "2560",
      cores: "2",
      scsihw: "virtio-scsi-single",
      startup: "order=3",
    },
  },
  {
    name: "ash",
    role: "worker",
    address: "192.168.1.77",
    vmid: 4711,
    host: "pve2",
    disk: "scsi0",
    options: { name: "ash", memory: "4096", balloon: "2048", cores: "2", scsi1: "local-lvm:5" },
  },
] as const;

type Machine = Omit<(typeof MACHINES)[number], "role"> & { readonly role: string };

/** A cluster in a lab that only the Proxmox API, talosctl and kubectl have touched. */
export class HandMadeCluster {
  readonly folder: string;
  readonly #castle: CastleCommand;
  readonly #machines: readonly [Machine, ...Machine[]];

  constructor(castle: CastleCommand, machines: readonly [Machine, ...Machine[]] = MACHINES) {
    this.#machines = machines;
    this.#castle = castle;
    this.folder = join(castle.folder, "by-hand");
  }

  get talosconfig(): string {
    return join(this.folder, "talosconfig");
  }

  async create({ hasFlux = true } = {}): Promise<void> {
    const castle = this.#castle;
    await castle.spec("");
    await castle.run("lab", "up", "--install-tools");
    await rm(join(castle.folder, "castle.yaml"));
    await mkdir(this.folder, { mode: 0o700 });
    const { control } = await castle.lab();
    if (hasFlux) {
      await control.call("images", { images: [...(await partsStore.images(["platform"]))] });
      await control.call("services", { git: true });
    }
    await Promise.all([this.#createMachines(), this.#writeConfigs()]);
    const retry = (...args: string[]) => vi.waitFor(() => this.talosctl(...args), EVENTUALLY);
    for (const { name, address } of this.#machines) {
      const node = await this.#reach(address, 50_000);
      await retry(
        "apply-config",
        "--insecure",
        `--endpoints=${node}`,
        `--nodes=${node}`,
        `--file=${name}.yaml`,
      );
    }
    const [{ address }] = this.#machines;
    await this.talosctl("config", "endpoint", await this.#reach(address, 50_000));
    await this.talosctl("config", "node", address);
    await retry("bootstrap");
    await retry("kubeconfig", "--force", "kubeconfig");
    await this.kubectl(
      "config",
      "set-cluster",
      castle.name,
      `--server=https://${await this.#reach(address, 6443)}`,
    );
    const countReady = async () => (await this.kubectl("get", "nodes")).match(/ Ready /g)?.length;
    await vi.waitUntil(async () => (await countReady()) === this.#machines.length, EVENTUALLY);
  }

  async talosctl(...args: readonly string[]): Promise<string> {
    const env = { TALOSCONFIG: this.talosconfig };
    return (await execa(await part("talosctl"), args, { cwd: this.folder, env, timeout: 60_000 })).stdout;
  }

  async kubectl(...args: readonly string[]): Promise<string> {
    const env = { KUBECONFIG: join(this.folder, "kubeconfig"), KUBECACHEDIR: join(this.folder, "cache") };
    return (await execa(await part("kubectl"), args, { cwd: this.folder, env })).stdout;
  }

  async withProxmox<T>(use: (client: ProxmoxClient) => Promise<T>): Promise<T> {
    const { endpoint, token, certificate } = (await this.#castle.lab()).descriptor.api;
    const trust = { kind: "certificate", pem: certificate } as const;
    const client = new ProxmoxClient({ endpoint, token: new Secret(token), trust });
    try {
      return await use(client);
    } finally {
      await client.close();
    }
  }

  async #reach(address: string, port: number): Promise<string> {
    const { control } = await this.#castle.lab();
    const forward = await control.call("forward", {
      name: `${address}:${port}`,
      targets: [{ address, port }],
    });
    return `${forward.host}:${forward.port}`;
  }

  #createMachines(): Promise<void> {
    const { version } = partsStore.part("node-rootfs");
    const url = `https://factory.talos.dev/image/${"0".repeat(64)}/${version}/nocloud-amd64.qcow2`;
    return this.withProxmox(async (client) => {
      const post = (host: string, path: string, form: Record<string, string>) =>
        client.changeHost(host, path, { method: "POST", form, signal: undefined });
      for (const { address, vmid, host, disk, options } of this.#machines) {
        await post(host, "storage/local/download-url", { content: "import", filename: "talos.qcow2", url });
        await post(host, "qemu", {
          vmid: String(vmid),
          cpu: "host",
          [disk]: "local-lvm:0,import-from=local:import/talos.qcow2",
          boot: `order=${disk}`,
          net0: "virtio,bridge=vmbr0",
          ide2: "local-lvm:cloudinit",
          ipconfig0: `ip=${address}/24,gw=${GATEWAY}`,
          nameserver: GATEWAY,
          ...options,
        });
        await client.changeMachine({ host, vmid }, { action: "resize", form: { disk, size: "12G" } });
        await post(host, `qemu/${vmid}/status/start`, {});
      }
    });
  }

  async #writeConfigs(): Promise<void> {
    const { lan } = (await this.#castle.lab()).descriptor;
    const write = (name: string, documents: readonly object[]) => {
      const versioned = documents.map((one) => ("kind" in one ? { apiVersion: "v1alpha1", ...one } : one));
      return writeFile(join(this.folder, name), versioned.map((one) => stringify(one)).join("---\n"));
    };
    await write("all.patch", [
      { machine: { certSANs: ["127.0.0.1"] } },
      { kind: "DiscoveryServiceConfig", name: "default", endpoint: lan.discovery },
      { kind: "RegistryMirrorConfig", name: "*", endpoints: [{ url: lan.registry }] },
      { kind: "RegistryAuthConfig", name: "registry.example", username: "home", password: REGISTRY_PASSWORD },
      { kind: "TimeSyncConfig", enabled: false },
      { kind: "ResolverConfig", nameservers: [{ address: GATEWAY }] },
      {
        kind: "KubeletConfig",
        config: {
          evictionHard: { "nodefs.available": "512Mi" },
          imageGCHighThresholdPercent: 100,
          failCgroupV1: false,
        },
      },
      // A container can neither partition nor isolate.
      { kind: "UnattendedInstallConfig", $patch: "delete" },
      { kind: "SecurityProfileConfig", $patch: "delete" },
    ]);
    const kubernetes = partsStore.part("kubectl").version;
    await this.talosctl(
      "gen",
      "config",
      this.#castle.name,
      `https://${VIP}:6443`,
      `--kubernetes-version=${kubernetes}`,
      "--config-patch=@all.patch",
    );
    for (const { name, role, address } of this.#machines) {
      await write(`${name}.patch`, [
        { kind: "HostnameConfig", hostname: `${name}.home.example`, auto: "off" },
        {
          kind: "LinkConfig",
          name: "eth0",
          addresses: [{ address: `${address}/24` }],
          routes: [{ gateway: GATEWAY }],
        },
        role === "worker"
          ? { kind: "KubeNodeConfig", labels: { room: "attic" } }
          : { kind: "Layer2VIPConfig", name: VIP, link: "eth0" },
      ]);
      await this.talosctl(
        "machineconfig",
        "patch",
        `${role}.yaml`,
        `--patch=@${name}.patch`,
        `--output=${name}.yaml`,
      );
    }
  }

  /** Flux from its own manifests, laid out as `flux bootstrap --path clusters/home` does. @returns the files by path */
  async renderFlux(): Promise<Record<string, string>> {
    const { git } = (await this.#castle.lab()).descriptor.lan;
    const folder = await part("flux-manifests");
    const read = async (path: string) => parse(await readFile(join(folder, path), "utf8"));
    const namespace = "flux-system";
    const controllers = await Promise.all(
      ["source-controller", "kustomize-controller"].map(async (name) => {
        const deployment = await read(`${name}/deployment.yaml`);
        deployment.metadata.namespace = namespace;
        deployment.spec.template.spec.containers[0].image = `ghcr.io/fluxcd/${name}:${partsStore.part(name).version}`;
        return deployment;
      }),
    );
    const service = await read("source-controller/service.yaml");
    const kinds = [
      "buckets",
      "externalartifacts",
      "gitrepositories",
      "helmcharts",
      "helmrepositories",
      "ocirepositories",
    ];
    const names = [
      ...kinds.map((kind) => `source.toolkit.fluxcd.io_${kind}`),
      "kustomize.toolkit.fluxcd.io_kustomizations",
    ];
    const components = [
      { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } },
      ...(await Promise.all(names.map((name) => read(`crds/${name}.yaml`)))),
      {
        apiVersion: "rbac.authorization.k8s.io/v1",
        kind: "ClusterRoleBinding",
        metadata: { name: "cluster-reconciler-flux-system" },
        roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
        subjects: [{ kind: "ServiceAccount", name: "default", namespace }],
      },
      { ...service, metadata: { ...service.metadata, namespace } },
      ...controllers,
    ];
    const metadata = { name: namespace, namespace };
    const source = {
      url: `${git?.inside}/${this.#castle.name}.git`,
      ref: { branch: "main" },
      secretRef: { name: namespace },
    };
    const root = {
      path: "./clusters/home",
      prune: true,
      sourceRef: { kind: "GitRepository", name: namespace },
    };
    const sync = [
      {
        apiVersion: "source.toolkit.fluxcd.io/v1",
        kind: "GitRepository",
        metadata,
        spec: { interval: "1m", ...source },
      },
      {
        apiVersion: "kustomize.toolkit.fluxcd.io/v1",
        kind: "Kustomization",
        metadata,
        spec: { interval: "1m", ...root },
      },
    ];
    return {
      "clusters/home/flux-system/gotk-components.yaml": joinObjects(components),
      "clusters/home/flux-system/gotk-sync.yaml": joinObjects(sync),
      "clusters/home/flux-system/kustomization.yaml": stringify({
        apiVersion: "kustomize.config.k8s.io/v1beta1",
        kind: "Kustomization",
        resources: ["gotk-components.yaml", "gotk-sync.yaml"],
      }),
    };
  }
}

export function joinObjects(objects: readonly object[]): string {
  return objects.map((object) => stringify(object, { aliasDuplicateObjects: false })).join("---\n");
}
