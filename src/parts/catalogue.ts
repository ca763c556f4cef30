import { buildCosts } from "./build-costs.ts";
import { renderBaseRuntimeSpec } from "./base-runtime-spec.ts";
import { ciliumCatalogue } from "./cilium-catalogue.ts";
import { goProgram, type GoProgram } from "./go-program.ts";
import { nodeImagePart } from "./image-part.ts";
import { imageRecipes } from "./image-recipe.ts";
import { leafPart, type Part, type PartRecipe, type PinnedModule } from "./part.ts";
import { platformCatalogue } from "./platform-catalogue.ts";
import { storageCatalogue } from "./storage-catalogue.ts";
import { hack, NODE_PIECES, talosModule, talosTags } from "./talos-sources.ts";
import { vmCatalogue } from "./vm-catalogue.ts";
import { type KubernetesRelease, type TalosRelease, talosComponents, versions } from "../support/versions.ts";

/** What the machines of a lab run. */
export interface LabReleases {
  readonly talos: TalosRelease;
  readonly kubernetes: KubernetesRelease;
}

const program = (fields: Omit<GoProgram, "set">) => goProgram({ ...fields, set: "machines" });

/** The pins of a release; those of new clusters are in `go.mod`. */
function pinned(group: string, release: string, newest: string): PinnedModule {
  return release === newest ? { group } : { group, release };
}

const newest = talosComponents[versions.talos];

/** After 2.1, containerd measures every container once a second, and all nodes of a lab share the same processors. */
const STATS_CONFIG = `[plugins."io.containerd.cri.v1.runtime"]
stats_collect_period = "15s"
`;

function kubernetesPrograms(release: KubernetesRelease): readonly PartRecipe[] {
  const version = "k8s.io/component-base/version";
  const ldflags = [
    `-X ${version}.gitVersion=${release}`,
    `-X ${version}.gitMajor=1`,
    `-X ${version}.gitMinor=${release.split(".")[1]}`,
    `-X ${version}.gitTreeState=clean`,
  ].join(" ");
  return Object.entries({
    "kube-apiserver": "The Kubernetes API",
    "kube-controller-manager": "Kubernetes' controllers",
    "kube-scheduler": "Assigns pods to nodes",
    kubelet: "Runs the pods of a node",
    "kube-proxy": "Maintains the packet filter rules for Services",
    kubectl: "The Kubernetes command-line tool",
  }).map(([name, purpose]) =>
    program({
      name,
      version: release,
      purpose,
      wanted: name === "kubectl",
      source: {
        ...pinned("kubernetes", release, versions.kubernetes),
        package: `k8s.io/kubernetes/cmd/${name}`,
        ldflags,
      },
    }),
  );
}

/** Talos determines the etcd version. Its pins are with those of the Kubernetes release that shipped with that Talos. */
function etcdPrograms(talos: TalosRelease): readonly PartRecipe[] {
  const { etcd, kubernetes } = talosComponents[talos];
  const module = pinned("kubernetes", kubernetes, versions.kubernetes);
  const { version } = etcd;
  return [
    program({
      name: "etcd",
      version,
      purpose: "The cluster's database",
      source: { ...module, package: "go.etcd.io/etcd/server/v3" },
    }),
    program({
      name: "etcdctl",
      version,
      purpose: "Queries etcd from outside Talos",
      source: { ...module, package: "go.etcd.io/etcd/etcdctl/v3" },
    }),
  ];
}

const plugins = "github.com/containernetworking/plugins/plugins";
const containerd = "github.com/containerd/containerd/v2";

/** Every part that machines are made of. */
function machineCatalogue({ talos, kubernetes }: LabReleases): readonly PartRecipe[] {
  const components = talosComponents[talos];
  const talosPins = pinned("talos", talos, versions.talos);
  const containerdPins = (group: string) => pinned(group, components.containerd, newest.containerd);
  const nodeImages = imageRecipes({ talos, kubernetes });
  return [
    {
      name: "tofu",
      version: versions.openTofu,
      purpose: "OpenTofu, for a machine without Terraform",
      ...leafPart("machines"),
      source: { kind: "release" },
    },
    program({
      name: "terraform-provider-proxmox",
      version: versions.proxmoxProvider,
      purpose: "Terraform's provider for Proxmox VE",
      source: { group: "proxmox-provider", package: "github.com/bpg/terraform-provider-proxmox" },
    }),
    program({
      name: "machined",
      version: talos,
      purpose: "Talos: the init of every node",
      source: {
        ...talosPins,
        package: `${talosModule}/internal/app/machined`,
        tags: talosTags,
        ldflags: "-X golang.zx2c4.com/wireguard/ipc.socketDirectory=/system/wireguard-sock",
      },
    }),
    program({
      name: "talosctl",
      version: talos,
      purpose: "Generates Talos secrets and configurations",
      wanted: true,
      source: { ...talosPins, package: `${talosModule}/cmd/talosctl`, tags: talosTags },
    }),
    {
      name: "talos-files",
      version: talos,
      purpose: "Configuration files of a Talos node",
      ...leafPart("machines"),
      source: {
        kind: "module-files",
        ...talosPins,
        files: {
          "etc/containerd/config.toml": hack("containerd.toml"),
          "etc/cri/conf.d/00-base.part": hack("cri-plugin.part"),
          "etc/cri/containerd.toml": hack("cri-containerd.toml"),
          "etc/lvm/lvm.conf": hack("lvm.conf"),
          "etc/nfsmount.conf": hack("nfsmount.conf"),
          "etc/os-release": { module: `${talosModule}/pkg/machinery`, path: "version/os-release" },
          "usr/share/zoneinfo/Etc/UTC": hack("zoneinfo/Etc/UTC"),
        },
      },
    },
    {
      name: "containerd",
      version: components.containerd,
      purpose: "Runs the containers on the nodes",
      ...leafPart("machines"),
      source: {
        kind: "go",
        ...containerdPins("containers"),
        programs: {
          containerd: `${containerd}/cmd/containerd`,
          "containerd-shim-runc-v2": `${containerd}/cmd/containerd-shim-runc-v2`,
        },
        ldflags: `-X ${containerd}/version.Version=${components.containerd}`,
      },
    },
    {
      name: "cni-plugins",
      version: versions.cni,
      purpose: "Connects pods to their node's bridge",
      ...leafPart("machines"),
      source: {
        kind: "go",
        ...containerdPins("containers"),
        programs: {
          bridge: `${plugins}/main/bridge`,
          firewall: `${plugins}/meta/firewall`,
          "host-local": `${plugins}/ipam/host-local`,
          loopback: `${plugins}/main/loopback`,
          portmap: `${plugins}/meta/portmap`,
        },
      },
    },
    program({
      name: "image-unpacker",
      version: components.containerd,
      purpose: "Unpacks images as containerd does, before any node exists",
      source: { ...containerdPins("image-unpacker"), package: "." },
    }),
    program({
      name: "flannel-cni",
      version: "1",
      purpose: "Turns flannel's subnet into a bridge's configuration",
      source: { group: "flannel-cni", package: "." },
    }),
    program({
      name: "runc",
      version: versions.runc,
      purpose: "Starts the containers of pods and of lab nodes",
      wanted: true,
      source: {
        group: "runc",
        package: "github.com/opencontainers/runc",
        tags: "seccomp,netgo,osusergo",
        ldflags: `-extldflags -static -X main.version=${versions.runc.slice(1)}`,
        cgo: true,
      },
    }),
    ...kubernetesPrograms(kubernetes),
    ...etcdPrograms(talos),
    program({
      name: "coredns",
      version: components.coredns,
      purpose: "DNS of the cluster and of the lab's LAN",
      wanted: true,
      source: { ...pinned("coredns", components.coredns, newest.coredns), package: "." },
    }),
    program({
      name: "flanneld",
      version: components.flannel.version,
      purpose: "The pod network across nodes",
      source: {
        ...pinned("flannel", components.flannel.version, newest.flannel.version),
        package: "github.com/flannel-io/flannel",
        ldflags: `-X github.com/flannel-io/flannel/pkg/version.Version=${components.flannel.version}`,
      },
    }),
    program({
      name: "registry",
      version: versions.registry,
      purpose: "Serves the images on the lab's LAN",
      wanted: true,
      source: {
        group: "registry",
        package: ".",
        ldflags: `-X github.com/distribution/distribution/v3/version.version=${versions.registry}`,
      },
    }),
    program({
      name: "vip-warden",
      version: versions.vipWarden,
      purpose: "Moves the VIP away from a failed control plane",
      source: { group: "vip-warden", package: ".", ldflags: `-X main.version=${versions.vipWarden}` },
    }),
    {
      name: "pause",
      version: versions.pause,
      purpose: "Holds a pod's namespaces",
      ...leafPart("machines"),
      source: { kind: "c", file: "pause/pause.c" },
    },
    {
      name: "proxmox-provider-mirror",
      version: versions.proxmoxProvider,
      purpose: "An offline provider mirror for Terraform and OpenTofu",
      set: "machines",
      needs: ["terraform-provider-proxmox"],
      wanted: true,
      source: { kind: "provider-mirror", address: "bpg/proxmox", program: "terraform-provider-proxmox" },
    },
    {
      name: "node-rootfs",
      version: talos,
      purpose: "The root file system of a Talos node in a container",
      set: "machines",
      needs: NODE_PIECES,
      wanted: true,
      source: {
        kind: "node-rootfs",
        baseRuntimeSpec: renderBaseRuntimeSpec(talos),
        ...(talosComponents[talos].containerd === "v2.1.5" ? {} : { criConfig: STATS_CONFIG }),
      },
    },
    {
      name: "image-base",
      version: "bookworm",
      purpose: "The base layer of kubelet, kube-proxy and flannel",
      ...leafPart("machines"),
      source: { kind: "image-base" },
    },
    ...nodeImages.map((recipe) => nodeImagePart(recipe, talos)),
    {
      name: "node-images",
      version: kubernetes,
      purpose: "The nodes' images, unpacked once for all of them",
      set: "machines",
      needs: ["image-unpacker", ...nodeImages.map(({ name }) => name)],
      wanted: true,
      source: {
        kind: "node-images",
        images: nodeImages.map(({ name, repository, tags }) => ({
          part: name,
          repository,
          tags,
          namespace: ofTalos.has(name) ? "system" : "k8s.io",
        })),
      },
    },
  ];
}

/** Images that Talos runs itself, under containerd and not under the kubelet. */
const ofTalos: ReadonlySet<string> = new Set(["image-etcd", "image-kubelet"]);

/** Every part of a lab with these releases, in an order in which each comes after its needs. */
export function buildCatalogue(releases: LabReleases): readonly Part[] {
  const machines = machineCatalogue(releases);
  const vms = vmCatalogue(releases.talos, pinned("talos", releases.talos, versions.talos));
  const recipes = [machines, vms, ciliumCatalogue, storageCatalogue, platformCatalogue].flat();
  return recipes.map((recipe) => ({ ...recipe, seconds: recipe.seconds ?? buildCosts[recipe.name] ?? 1 }));
}

/** The parts of new clusters. */
export const partsCatalogue = buildCatalogue(versions);
