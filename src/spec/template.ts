import { stringify } from "yaml";
import type { HypervisorKind } from "./defaults.ts";
import type { JobReceiverName } from "./receivers.ts";
import { RENOVATE_COMMENTS } from "./renovate.ts";
import type { Spec } from "./schema.ts";
import { DEFAULT_KUBERNETES, DEFAULT_TALOS } from "./versions.ts";

const NIGHTLY = "0 3 * * *";

/** Where backups go, and who is notified if a scheduled one fails. */
export interface BackupChoices {
  readonly place?: string | undefined;
  readonly receiver?: JobReceiverName | undefined;
}

/**
 * The commented, valid castle.yaml that `castle init` writes. For Proxmox, the addresses and endpoint are examples that
 * the user must review.
 */
export function renderTemplate(name: string, kind: HypervisorKind, choices: BackupChoices = {}): string {
  const isLab = kind === "lab";
  return `${isLab ? labTemplate(name) : proxmoxTemplate(name)}
network:
  cidr: 192.168.1.0/24
  gateway: 192.168.1.1
  # A free address for the Kubernetes API, held by one control plane at a time.
  vip: 192.168.1.210

nodes:
  # Use an odd number. Three control planes tolerate the loss of one.
  controlPlanes:
    count: 3
    from: 192.168.1.211 # .211, .212, .213; or a list: addresses: [192.168.1.211, …]
    cores: 2
    memory: ${isLab ? 2 : 4}GiB
    disk: ${isLab ? 10 : 20}GiB
  workers:
    count: 2
    from: 192.168.1.214
    cores: ${isLab ? 2 : 4}
    memory: ${isLab ? 2 : 8}GiB
    disk: ${isLab ? 10 : 50}GiB
${sharedSections(name, kind, { pool: "192.168.1.230-192.168.1.239", storage: { size: isLab ? "10GiB" : "100GiB" } })}${renderBackupSections(choices)}`;
}

/** The sections of castle.yaml that depend on a Proxmox cluster. */
export interface ProxmoxSections extends Pick<Spec, "hypervisor" | "network" | "nodes" | "storage"> {
  /** Unused addresses to suggest for the load balancer. */
  readonly pool: string | undefined;
}

/** The castle.yaml for a Proxmox cluster that castle has read, without `renderBackupSections`. */
export function renderProxmoxSpec(
  name: string,
  { hypervisor, network, nodes, ...others }: ProxmoxSections,
): string {
  return `# A cluster on Proxmox VE. The API token comes from PROXMOX_VE_API_TOKEN.
castle: ${name}

# Control planes are placed on the hosts from first to last, workers from last to first.
${stringify({ hypervisor })}
# The VIP is the address of the Kubernetes API. Keep it and the nodes' addresses outside your DHCP range.
${stringify({ network })}
# The nodes of a group have consecutive addresses. Three control planes survive the loss of one.
${stringify({ nodes })}${sharedSections(name, "proxmox", others)}`;
}

function labTemplate(name: string): string {
  return `# A lab cluster: real Talos nodes on this machine. Only the name and the hypervisor are required.
# The network and the nodes below are the defaults; commented lines are examples.
castle: ${name}
hypervisor: lab
`;
}

function proxmoxTemplate(name: string): string {
  return `# A cluster on Proxmox VE. Check the addresses, endpoint and node: they have no defaults.
castle: ${name}

hypervisor:
  proxmox:
    # The API token comes from the environment.
    endpoint: https://pve.lan:8006
    # With several hosts, use nodes instead. Control planes and workers are spread across them.
    node: pve
    # nodes: [pve1, pve2, pve3]
    datastore: local-lvm
    # Where the Talos image is downloaded to; its content types must include import.
    imageDatastore: local
    bridge: vmbr0
    # To trust the endpoint's certificate, set ca to the contents of /etc/pve/pve-root-ca.pem on a Proxmox host.
    # insecure: true # accept a certificate that cannot be verified instead
    # vmIds: { from: 5000 } # control planes from 5000, workers from 5100; derived from the name by default
`;
}

function sharedSections(
  name: string,
  kind: HypervisorKind,
  { pool = "FIRST-LAST", storage }: Pick<ProxmoxSections, "pool" | "storage">,
): string {
  // A lab pins no version, because the host's kernel decides which Talos can boot.
  const prefix = kind === "lab" ? "# " : "";
  return `  # Strategic merge patches for one node's Talos machine config.
  # patches:
  #   ${name}-worker-1:
  #     - machine: { nodeLabels: { disk: fast } }

# A data disk for each worker, and the default storage class on them. The disks outlive their machines.
${stringify({ storage })}
${prefix}talos:
  ${RENOVATE_COMMENTS.talos}
  ${prefix}version: ${DEFAULT_TALOS}
  # discovery: off # or the address of a discovery service
  # extensions: [siderolabs/qemu-guest-agent]
  # Strategic merge patches for every node's machine config.
  # patches:
  #   - machine: { sysctls: { vm.max_map_count: "262144" } }

${prefix}kubernetes:
  ${RENOVATE_COMMENTS.kubernetes}
  ${prefix}version: ${DEFAULT_KUBERNETES}

# Other network keys: dns: [192.168.1.1], ntp: [time.cloudflare.com], vlan: 20.

# The sections below are optional and are installed once the nodes are Ready. In a lab, "gitops: {}" alone
# also adds an address pool, an ingress with certificates and a site.
# loadBalancer: { pool: ${pool} }
# ingress: { tls: { acme: letsencrypt } }
# gitops: { repository: https://git.lan/cluster.git, branch: main, path: clusters/${name} }
# registry: registry.lan/example # where castle pushes its own images; not needed in a lab
# secrets: file # or: { infisical: { project: ID, environment: prod } }
# disks: { encryption: { key: nodeID, state: true } } # or: static, tpm, { kms: https://kms.lan:4443 }
# sites:
#   - { name: blog, host: blog.example.org, source: ../blog-src, image: registry.lan/example/blog }

`;
}

/** The cluster can write only to these locations, so only they get a schedule. */
export function isRemote(place: string | undefined): boolean {
  return /^(?:s3|sftp):\/\//.test(place ?? "");
}

/** The name of the placeholder for a receiver's URL. */
export function nameUrlValue(receiver: JobReceiverName): string {
  return `${receiver.toUpperCase()}_URL`;
}

/**
 * The last sections of a new castle.yaml. Those without a choice are comments, so that a line from the manual can be
 * added as it is.
 */
export function renderBackupSections({ place, receiver }: BackupChoices): string {
  const location =
    place === undefined
      ? `  # to: sftp://castle@nas.lan/backups # or s3://BUCKET/PREFIX; by default your data folder
  # schedule: "${NIGHTLY}" # in UTC; needs SFTP or S3`
      : `  to: ${JSON.stringify(place)}${isRemote(place) ? `\n  schedule: "${NIGHTLY}" # in UTC` : ""}`;
  const backup = `backup:
${location}
  keepDays: 7 # every backup of the last week
  keepDaily: 14 # and the last one of each day, week, and month
  keepWeekly: 8
  keepMonthly: 12
  # volumes: { exclude: [media/films, "class:nfs"] }`;
  const monitoring =
    receiver === undefined
      ? `# monitoring:
#   receivers: { ntfy: https://ntfy.lan/castle }
#   metricsServer: true # for kubectl top
#   prometheus: true
#   grafana: true`
      : `monitoring:
  receivers:
    ${receiver}: "\${${nameUrlValue(receiver)}}" # from the secret store
  # metricsServer: true # for kubectl top
  # prometheus: true
  # grafana: true`;
  return `# Backups contain every claim but file shares. See docs/tasks/protect-data.md.
${backup}

# A scheduled backup that fails notifies the receivers. The other keys need gitops.
${monitoring}
`;
}
