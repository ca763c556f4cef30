import { formatAddress, formatNetwork } from "./address.ts";
import type { Castle, Network } from "./castle.ts";
import { checkIdentities } from "./checks/identities.ts";
import { omitUndefined } from "./config-tree.ts";
import { API_PORT } from "./control-planes.ts";
import { LAB_HOSTS, ownImage } from "./defaults.ts";
import type { Hypervisor } from "./hypervisor.ts";
import { known } from "./known.ts";
import type { Outline } from "./outline.ts";
import { resolvePlatform } from "./resolve-platform.ts";
import type { Spec } from "./schema.ts";
import { resolveNodes } from "./resolve-nodes.ts";
import { DEFAULT_TALOS, defaultKubernetes } from "./versions.ts";
import { versions } from "../support/versions.ts";
import type { Draft } from "./draft.ts";
import { resolvePatches } from "./user-patches.ts";

/** The cluster of a spec without problems: every default applied, every derived name, address and id filled in. */
export function resolve(spec: Spec, outline: Outline, draft: Draft): Castle {
  const hypervisor = resolveHypervisor(spec);
  const nodes = resolveNodes(spec, outline, hypervisor, draft);
  checkIdentities(draft, nodes);
  const { discovery, extensions, kernelArgs, version } = spec.talos ?? {};
  return {
    name: spec.castle,
    network: resolveNetwork(spec, outline),
    nodes,
    hypervisor,
    talos: {
      version: version ?? DEFAULT_TALOS,
      patches: resolvePatches(draft, ["talos", "patches"]),
      extensions: extensions ?? [],
      kernelArgs: kernelArgs ?? [],
      ...(discovery === undefined ? {} : { discovery }),
    },
    kubernetes: { version: spec.kubernetes?.version ?? defaultKubernetes(version ?? DEFAULT_TALOS) },
    ...(spec.registry === undefined ? {} : { registry: spec.registry }),
    ...(spec.upgrade === undefined ? {} : { upgrade: { checks: spec.upgrade.checks ?? [] } }),
    ...resolvePlatform(spec, outline),
  };
}

function resolveNetwork(spec: Spec, outline: Outline): Network {
  const cidr = known(outline.cidr);
  const gateway = formatAddress(known(outline.gateway));
  const { dns, ntp, vlan, mtu, endpoint } = spec.network ?? {};
  return omitUndefined({
    cidr: formatNetwork(cidr),
    prefix: cidr.prefix,
    gateway,
    vip: outline.vip === undefined ? undefined : formatAddress(outline.vip),
    endpoint: endpoint && resolveEndpoint(endpoint),
    vipWarden: resolveWarden(spec, outline),
    dns: dns ?? [gateway],
    ntp: ntp ?? [],
    vlan,
    mtu,
    cni: spec.network?.cni ?? "flannel",
    kubeProxy: spec.network?.cni !== "cilium",
    coreDns: true,
  });
}

/** A URL without a port stays as it is, because tokens name it literally. */
function resolveEndpoint(written: string): string {
  if (written.startsWith("https://")) return written;
  const address = written.replace(/\/$/, "");
  return `https://${address}${address.includes(":") ? "" : `:${API_PORT}`}`;
}

/** A VIP needs a second control plane to move to. */
function resolveWarden(
  { network, registry }: Spec,
  { kind, vip, controlPlanes }: Outline,
): string | undefined {
  if (network?.vipWarden === "off" || vip === undefined || known(controlPlanes.addresses).length < 2)
    return undefined;
  const own = kind === "lab" || registry !== undefined;
  return network?.vipWarden ?? (own ? ownImage(registry, "vip-warden", versions.vipWarden) : undefined);
}

function resolveHypervisor({ castle, hypervisor }: Spec): Hypervisor {
  if (hypervisor === "none")
    return { kind: "none", hosts: [], datastore: "", imageDatastore: "", bridge: "" };
  if (hypervisor !== "lab" && hypervisor.proxmox !== undefined) {
    const { endpoint, node, nodes, datastore, imageDatastore, bridge, pool, ca, insecure } =
      hypervisor.proxmox;
    return {
      kind: "proxmox",
      endpoint: endpoint.replace(/\/$/, ""),
      hosts: nodes ?? [known(node)],
      datastore: datastore ?? "local-lvm",
      imageDatastore: imageDatastore ?? "local",
      bridge: bridge ?? "vmbr0",
      ...omitUndefined({ pool, ca }),
      insecure: insecure ?? false,
    };
  }
  const lab = hypervisor === "lab" ? undefined : hypervisor.lab;
  return {
    kind: "lab",
    lab: lab?.name ?? castle,
    ...(lab?.internet === undefined ? {} : { internet: lab.internet }),
    hosts: lab?.hosts ?? LAB_HOSTS,
    datastore: "local-lvm",
    imageDatastore: "local",
    bridge: "vmbr0",
  };
}
