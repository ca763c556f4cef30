import { z } from "zod";
import { adoptedSection } from "./adoption.ts";
import { bootstrapList } from "./schema-bootstrap.ts";
import { gitopsSection } from "./schema-gitops.ts";
import { monitorSetting, receiversSection } from "./schema-alerts.ts";
import { backupSection } from "./schema-backup.ts";
import { upgradeSection } from "./schema-upgrade.ts";
import { hypervisorSection } from "./schema-hypervisor.ts";
import { addressPattern, cidrPattern, rangePattern } from "./address.ts";
import { dataDisk, mtu, vlanTag } from "./schema-devices.ts";
import { extensionName, nodesSection } from "./schema-nodes.ts";
import { podNetworkKeys } from "./schema-pod-network.ts";
import { ingressSection } from "./schema-ingress.ts";
import {
  address,
  label,
  labelPattern,
  list,
  listUpTo,
  section,
  sectionRequiring,
  text,
  webAddress,
  yesOrNo,
} from "./schema-parts.ts";
import { DEFAULT_KUBERNETES, DEFAULT_TALOS, versionPattern } from "./versions.ts";
import { patches } from "./user-patches.ts";

/*
 * The shape of castle.yaml. Every `error` says what would be right, as the end of a sentence that begins "network.vip
 * is 192.168.1.300, expected …". Rules between several values are in `checks/`.
 */

/** The longest node name is NAME-worker-NNN and has to fit into the 63 characters of a DNS label. */
const MAX_NAME_LENGTH = 52;

const hostNamePattern = new RegExp(`^(?=.{1,253}$)${label}(?:\\.${label})*$`);
/** No authority certifies an IP address, and a name that ends in a number is read as one. */
const siteHostPattern = new RegExp(`^(?=.{1,253}$)(?!.*\\.[0-9]+$)${label}(?:\\.${label})+$`);
const imageName = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
const imagePattern = new RegExp(
  `^(?:${label}(?:\\.${label})*(?::[0-9]{1,5})?/)?${imageName}(?:/${imageName})*$`,
);
const taggedImagePattern = new RegExp(
  `${imagePattern.source.slice(0, -1)}(?::[\\w.-]+)?(?:@sha256:[0-9a-f]{64})?$`,
);

const version = (example: string) =>
  text(versionPattern, `a full version with the leading v, such as ${example}`);

const castleName = z
  .string({
    error: ({ input }) =>
      typeof input === "number" ? `a name, in quotes: "${input}"` : "a name, such as fortress",
  })
  .regex(new RegExp(`^(?=.{1,${MAX_NAME_LENGTH}}$)${label}$`), {
    error: ({ input }) =>
      typeof input === "string" && input.length > MAX_NAME_LENGTH
        ? `at most ${MAX_NAME_LENGTH} characters, so that NAME-worker-100 fits into a host name`
        : "lower-case letters, digits and dashes, with no dash at either end, such as fortress",
  });

const wardenExpected = "off or an image with its tag, such as registry.lan/castle/vip-warden:v1";

const networkSection = section({
  cidr: text(cidrPattern, "a network such as 192.168.1.0/24").describe(
    "The network of the nodes. Lab default: 192.168.1.0/24.",
  ),
  gateway: address.describe("The nodes' default gateway. Lab default: the network's first address."),
  vip: text(
    new RegExp(`^off$|${addressPattern.source}`),
    "an IPv4 address such as 192.168.1.210, or off",
  ).describe(
    "The address of the Kubernetes API, held by one control plane at a time, or off to use `endpoint` or the address of the first control plane. Proxmox default with one control plane: off. Lab default: .210.",
  ),
  endpoint: text(
    new RegExp(
      `^(?:https://)?${hostNamePattern.source.slice(1, -1).replace("(?=.{1,253}$)", "")}(?::[0-9]{1,5})?/?$`,
    ),
    "a name or an IPv4 address with an optional port, such as k8s.lan or https://k8s.lan:6443",
  ).describe(
    "The name or address under which the nodes reach the Kubernetes API, such as your own load balancer. It cannot be changed in a running cluster. Default: the VIP, or the first control plane.",
  ),
  vipWarden: z
    .union([z.literal("off"), text(taggedImagePattern, wardenExpected)], { error: wardenExpected })
    .describe(
      "The image of castle's vip-warden, which moves the VIP away from a failed control plane within seconds, or off. Default: the lab's own, or the one that castle pushes to `registry`; off on Proxmox without a registry.",
    ),
  dns: list(address, "a list of the name servers' IPv4 addresses").describe(
    "The nodes' name servers. Default: the gateway.",
  ),
  ntp: list(
    text(hostNamePattern, "the name or the IPv4 address of a time server"),
    "a list of time servers",
  ).describe("The nodes' time servers. Default: the server that Talos uses."),
  dhcp: text(rangePattern, "FIRST-LAST, such as 192.168.1.100-192.168.1.199").describe(
    "The router's DHCP range, as FIRST-LAST. Only a node with a `mac`, for which the router has a reservation, may have an address in it.",
  ),
  vlan: vlanTag.describe("The VLAN tag of the machines' ports. Default: untagged."),
  mtu: mtu.describe(
    "The MTU of the nodes' first network card, at most that of the bridge. Default: not set.",
  ),
  ...podNetworkKeys,
}).partial();

const discoveryExpected = "off or the address of a discovery service, such as https://discovery.talos.dev/";

const talosSection = section({
  version: version(DEFAULT_TALOS).describe(
    `The Talos release. Default: ${DEFAULT_TALOS}; a new lab uses the newest that the host's kernel can boot.`,
  ),
  discovery: z
    .union([z.literal("off"), webAddress(discoveryExpected)], { error: discoveryExpected })
    .describe("A discovery service, or off. Default: the lab's own, or the public Talos service on Proxmox."),
  extensions: listUpTo(100, extensionName, "names of official system extensions").describe(
    "Official system extensions, such as siderolabs/qemu-guest-agent; a lab's containers simulate only that one, and only if it is listed alone. Default: none.",
  ),
  kernelArgs: listUpTo(
    64,
    text(/^[!-~]{1,1024}$/, "one kernel argument without spaces, such as net.ifnames=0"),
    "kernel arguments",
  ).describe("Kernel arguments that are built into the Talos image; no effect in containers. Default: none."),
  patches: patches.describe(
    'Machine config patches for all nodes: mappings, JSON patches, or files as "@path".',
  ),
}).partial();

const webhookExpected = "secret or the address of a webhook, such as https://alerts.lan/castle";

const secretsSection = z.union(
  [
    z.literal("file"),
    section({
      infisical: section({
        project: text(/\S/, "the id of the Infisical project").describe("The project's id."),
        environment: text(/\S/, "the slug of the Infisical environment, such as prod").describe(
          "The environment's slug, such as prod.",
        ),
        url: webAddress("an address such as https://infisical.lan")
          .describe("The Infisical server. Default: Infisical's cloud.")
          .optional(),
      }).describe("Stores the secrets in Infisical."),
    }),
  ],
  { error: "file, or a section with the key infisical" },
);

const monitoringSection = section({
  prometheus: yesOrNo.describe("Prometheus, Alertmanager and the exporters. Default: false."),
  grafana: yesOrNo.describe(
    "Grafana with castle's dashboards. Default: false. A lab with internet: false leaves it out.",
  ),
  metricsServer: yesOrNo.describe("metrics-server, for kubectl top and autoscalers. Default: false."),
  webhook: z
    .union([z.literal("secret"), webAddress(webhookExpected)], { error: webhookExpected })
    .describe(
      "The webhook that receives alerts, or secret to read it once from CASTLE_MONITORING_WEBHOOK and save it in the secret store. It is never written to Git.",
    ),
  receivers: receiversSection.describe(
    "The services that receive alerts. Without Prometheus, scheduled backups notify ntfy, discord, slack, and webhook themselves. Write their credentials as placeholders. Default: none.",
  ),
  heartbeat: monitorSetting("HEARTBEAT_URL", "HEARTBEAT_TOKEN").describe(
    "The URL of an outside monitor, which is called every minute while Prometheus and Alertmanager work. Default: none.",
  ),
}).partial();

const disksSection = section({
  encryption: section({
    key: z
      .union(
        [
          z.literal("static"),
          z.literal("nodeID"),
          z.literal("tpm"),
          section({
            kms: text(
              /^https?:\/\/[^\s/@:]+(?::[0-9]{1,5})?\/?$/,
              "the address of a KMS, such as https://kms.lan:4443",
            ).describe("The address of the KMS, such as https://kms.lan:4443."),
          }),
        ],
        { error: "static, nodeID, tpm, or a section with the key kms" },
      )
      .describe(
        "The encryption key. static: a key that castle creates once and saves in the secret store; nodeID: derived from the machine's UUID; kms: sealed by a server; tpm: sealed in the machine's TPM, which turns on `secureBoot`. Data disks always use the static key.",
      ),
    state: yesOrNo
      .describe(
        "Also encrypt STATE, which contains the machine configuration. Default: false, only /var is encrypted.",
      )
      .optional(),
  }).describe("Encrypts the nodes' disks. Default: no encryption."),
}).partial();

export const siteSection = sectionRequiring(["name", "host"], {
  name: text(labelPattern, "lower-case letters, digits and dashes, such as blog").describe(
    "The site's name in commands and in Kubernetes.",
  ),
  host: text(siteHostPattern, "a host name such as blog.example.org").describe(
    "The host name at which the site is served.",
  ),
  source: text(/\S/, "the folder of the site's source, such as ../blog-src").describe(
    "The site's Git working tree, relative to castle.yaml. Lab default: the site's name.",
  ),
  image: text(imagePattern, (input) =>
    typeof input === "string" && /[:@][^/]*$/.test(input)
      ? `no tag and no digest (${input.replace(/[:@][^/]*$/, "")}): every release is tagged with its commit`
      : "the name of an image, such as registry.lan/example/blog",
  ).describe(
    "The image repository for the site's releases, without a tag. Lab default: registry.lan/CASTLE/NAME.",
  ),
  skipSubmodules: z
    .array(text(/\S/, "the folder of a submodule, such as content/private"), {
      error: "a list of submodules' folders, such as [content/private]",
    })
    .describe("Folders of submodules that the site does not need; castle publish leaves them out."),
});

export const specSchema = sectionRequiring(["castle", "hypervisor"], {
  castle: castleName.describe("The cluster's name. Nodes, machines and state are named after it."),
  network: networkSection.describe(
    "The nodes' IPv4 network. On Proxmox, you must set `cidr` and `gateway`, and `vip` for several control planes.",
  ),
  nodes: nodesSection.describe("The machines of the cluster. On Proxmox, their addresses have no default."),
  adopted: adoptedSection.describe(
    "Written by castle adopt: the nodes whose machines castle did not create. An entry has no effect once its machine is replaced.",
  ),
  hypervisor: hypervisorSection,
  talos: talosSection.describe("The nodes' operating system."),
  kubernetes: section({
    version: version(DEFAULT_KUBERNETES).describe("The Kubernetes release, with the leading v."),
  }).describe(
    `Pins Kubernetes. Default: the release that matches the Talos version, ${DEFAULT_KUBERNETES} for ${DEFAULT_TALOS}.`,
  ),
  loadBalancer: section({
    provider: z
      .enum(["metallb", "cilium", "external"], { error: "metallb, cilium or external" })
      .describe(
        "The component that assigns and announces the addresses. cilium needs `network.cni: cilium`; external is a load balancer that you install yourself, and needs no `pool`. Default: metallb.",
      ),
    pool: text(rangePattern, "FIRST-LAST, such as 192.168.1.230-192.168.1.239").describe(
      "The addresses that services of type LoadBalancer get, as FIRST-LAST. Lab default: .230 to .239.",
    ),
  })
    .partial()
    .describe(
      "Addresses for Services of type LoadBalancer; needs `gitops`. Default: only in a lab with `gitops`.",
    ),
  ingress: ingressSection.describe(
    "Installs Traefik; needs `gitops` and `loadBalancer`. Default: only in a lab with `gitops`.",
  ),
  bootstrap: bootstrapList.describe(
    "Charts, manifests and Secrets that castle installs in this order in each new cluster, such as Argo CD or the Flux operator. Each entry has one of the keys. Default: none.",
  ),
  gitops: gitopsSection.describe(
    "The Git repository that defines everything that runs in the cluster; without it castle only installs the nodes. In a lab it also adds a load balancer, an ingress with certificates and a site.",
  ),
  registry: text(
    imagePattern,
    "a registry and a folder in it, without a tag, such as registry.lan/example",
  ).describe(
    "The registry folder for castle's own images (exporter, placeholder, vip-warden), from which the nodes pull them. Lab default: the lab's own registry. Required on Proxmox with sites or monitoring.",
  ),
  secrets: secretsSection.describe("The secret store. Default: file, an encrypted file next to castle.yaml."),
  storage: dataDisk.describe(
    "A data disk for each node that runs workloads, and a default storage class on them. The disks outlive their machines. Default: none.",
  ),
  disks: disksSection.describe("Disk encryption by Talos; no effect in containers."),
  backup: backupSection.describe(
    "What backups contain, and where they are kept. With `off`, castle health does not report data without a recent backup.",
  ),
  upgrade: upgradeSection.describe("Your own checks for castle upgrade."),
  monitoring: monitoringSection.describe(
    "Metrics and alerts. All keys but `receivers` need `gitops`. Default: none.",
  ),
  sites: z
    .array(siteSection, { error: "a list of sites" })
    .describe(
      "The sites for castle publish. Default in a lab with gitops: blog, at blog.NAME.lan. An empty list means no sites.",
    ),
});

/** A castle.yaml as its author wrote it; `resolve` fills in the rest. */
export type Spec = z.infer<typeof specSchema>;
