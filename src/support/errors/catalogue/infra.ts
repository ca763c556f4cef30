import type { CatalogueEntry } from "../exit-code.ts";

export const infraErrors = {
  "infra/terraform-missing": { exit: 1, meaning: "Neither terraform nor tofu is on PATH." },
  "infra/terraform-failed": {
    exit: 1,
    meaning: "Terraform reported an error that castle does not recognize.",
  },
  "infra/provider-unavailable": {
    exit: 1,
    meaning: "Terraform could not install the pinned Proxmox provider, or it differs from the lock file.",
  },
  "infra/state-locked": { exit: 1, meaning: "Another Terraform run has locked the cluster's state." },
  "infra/state-unreadable": { exit: 1, meaning: "The Terraform state file is damaged." },
  "infra/token-missing": {
    exit: 2,
    meaning: "PROXMOX_VE_API_TOKEN is not set.",
  },
  "infra/token-rejected": { exit: 1, meaning: "Proxmox does not accept the API token." },
  "infra/permission-denied": { exit: 1, meaning: "The API token lacks a privilege." },
  "infra/endpoint-unreachable": { exit: 4, meaning: "The Proxmox API does not respond." },
  "infra/certificate-untrusted": { exit: 1, meaning: "The certificate of the Proxmox API is not trusted." },
  "infra/vm-id-taken": { exit: 1, meaning: "A VM ID that the cluster needs belongs to another machine." },
  "infra/image-rejected": {
    exit: 1,
    meaning:
      "Proxmox could not download or store the Talos image, or the storage does not allow `import` content.",
  },
  "infra/image-factory": {
    exit: 1,
    meaning: "The Talos image factory has no such image, or did not build it in time.",
  },
  "infra/host-offline": {
    exit: 1,
    meaning:
      "A Proxmox host with some of the cluster's machines is off, or disconnected from the other hosts.",
  },
  "infra/machine-unfinished": {
    exit: 4,
    meaning: "Proxmox did not finish creating a machine.",
  },
  "infra/machine-running": { exit: 1, meaning: "A machine was started while castle was changing it." },
  "infra/machine-locked": {
    exit: 1,
    meaning: "A machine was not restarted or deleted, because Proxmox has locked it.",
  },
  "infra/start-failed": {
    exit: 1,
    meaning: "A machine did not start with its new settings, and runs with the old ones.",
  },
  "infra/extra-disks": {
    exit: 1,
    meaning: "A machine was not deleted, because it has additional disks.",
  },
  "infra/disk-in-use": {
    exit: 1,
    meaning: "A data disk was not attached or deleted, because a machine uses it.",
  },
  "infra/api-failed": { exit: 1, meaning: "The Proxmox API returned an error." },
  "infra/foreign-machine": {
    exit: 1,
    meaning: "A machine that would be changed or deleted lacks the cluster's tag, or is a copy of a node.",
  },
  "infra/plan-refused": {
    exit: 1,
    meaning: "The plan would destroy or recreate a machine, or shrink its disk.",
  },
  "infra/unmanaged-machine": {
    exit: 1,
    meaning: "castle cannot create, delete, move, or power a physical machine.",
  },
  "infra/install-refused": {
    exit: 1,
    meaning:
      "Talos was not installed, because the disks or other hardware of a physical machine do not match castle.yaml.",
  },
  "infra/install-failed": { exit: 1, meaning: "A physical machine did not finish installing Talos." },
  "infra/preflight": {
    exit: 1,
    meaning: "The hypervisor failed the preflight checks.",
  },
} as const satisfies Record<string, CatalogueEntry>;
