import { z } from "zod";
import { rootCertificates } from "./certificate.ts";
import {
  label,
  labelPattern,
  list,
  section,
  sectionRequiring,
  text,
  wholeNumber,
  yesOrNo,
} from "./schema-parts.ts";

export const hostLabel = text(
  new RegExp(`^${label.replaceAll("a-z", "A-Za-z")}$`),
  "the name of a Proxmox node, such as pve1",
);
export const storageName = text(/^[A-Za-z][-\w.]*$/, "the name of a storage, such as local-lvm");
export const bridgeName = text(/^[A-Za-z][-\w.]{0,14}$/, "the name of a network bridge, such as vmbr0");

export const driverName = z.enum(["container", "qemu"], { error: "container or qemu" });

export const endpointPattern = /^https:\/\/[^\s/@:$%{}]+(?::[0-9]{1,5})?\/?$/;

const proxmoxSection = sectionRequiring(["endpoint"], {
  endpoint: text(endpointPattern, (input) =>
    `https://HOST:8006 ${endpointProblem(input)}`.trimEnd(),
  ).describe("The Proxmox API, as https://HOST:8006. Its token comes from PROXMOX_VE_API_TOKEN."),
  node: hostLabel.describe("The Proxmox node that runs all machines. Set either `node` or `nodes`."),
  nodes: list(hostLabel, "a list of Proxmox node names").describe(
    "Several Proxmox nodes: control planes are placed from first to last, workers from last to first.",
  ),
  datastore: storageName.describe("The storage for the machines' disks. Default: local-lvm."),
  imageDatastore: text(
    /^[A-Za-z][-\w.]*$/,
    "the name of a storage with the content type import, such as local",
  ).describe("The storage for the Talos image; its content types must include import. Default: local."),
  bridge: bridgeName.describe("The bridge that the machines are attached to. Default: vmbr0."),
  pool: text(
    /^[A-Za-z][-\w.]{0,63}(?:\/[A-Za-z][-\w.]{0,63})?$/,
    "the name of a resource pool, such as castle or teams/castle",
  ).describe(
    "An existing resource pool for the machines and the lock, so that the token can be limited to it. Default: none.",
  ),
  ca: rootCertificates.describe(
    "The CA that signed the endpoint's certificate: the contents of /etc/pve/pve-root-ca.pem on a Proxmox host. Default: the CAs that this machine trusts.",
  ),
  insecure: yesOrNo.describe("Accept a certificate that cannot be verified. Default: false."),
  vmIds: section({
    from: wholeNumber(100, 999_998_000, "the first control plane's VM ID").describe(
      "The first control plane's VM ID; the first worker's is 100 higher. Default: derived from the cluster's name.",
    ),
  }).describe("The machines' ids in Proxmox."),
});

function endpointProblem(input: unknown): string {
  if (typeof input !== "string") return "";
  if (input.startsWith("http://")) return "(the token must not be sent unencrypted)";
  if (input.includes("@")) return "without a username or password: the token comes from the environment";
  return /^https:\/\/[^/]+\/./.test(input) ? "without a path" : "with nothing around it";
}

const labSection = section({
  name: text(labelPattern, "lower-case letters, digits and dashes, such as fortress").describe(
    "The name used for the lab's namespaces, state and cgroups. Default: the cluster's name.",
  ),
  hosts: list(hostLabel, "a list of names for the lab's Proxmox nodes").describe(
    "The Proxmox nodes that the lab simulates. Default: pve1, pve2, pve3.",
  ),
  driver: driverName.describe(
    "Whether the machines are containers or QEMU virtual machines. A pool can set its own. Default: container.",
  ),
  internet: z
    .union([z.boolean(), z.literal("images")], { error: "true, false or images" })
    .describe(
      "Whether the lab can reach public registries, chart repositories and Git hosts through this machine; images allows only image pulls. Default: true.",
    ),
}).partial();

export const hypervisorSection = z
  .union(
    [
      z.enum(["lab", "none"]),
      section({
        lab: labSection.describe("A lab with settings other than the defaults.").optional(),
        proxmox: proxmoxSection.describe("Your own Proxmox VE hosts.").optional(),
      }),
    ],
    {
      error: "lab, none, or a section with the key lab or proxmox, as castle init --proxmox writes it",
    },
  )
  .meta({
    description:
      "Where the machines run: a lab on this machine, Proxmox VE hosts, or none if all are physical machines.",
  });
