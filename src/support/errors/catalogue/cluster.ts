import type { CatalogueEntry } from "../exit-code.ts";

/** Machines, nodes, and changes to the cluster. */
export const clusterErrors = {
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
  "infra/no-quorum": {
    exit: 1,
    meaning: "Proxmox has no quorum, because too many of its hosts are off or disconnected.",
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

  "talos/unreachable": { exit: 4, meaning: "A node does not respond on its machine API." },
  "talos/refused": {
    exit: 1,
    meaning: "Authentication with a node failed: it has different secrets, or none yet.",
  },
  "talos/secrets-outdated": {
    exit: 1,
    meaning: "A CA was rotated, and this computer's secret store does not have the new one.",
  },
  "talos/not-ready": {
    exit: 4,
    meaning: "A node is not ready for this request, for example because a service is still starting.",
  },
  "talos/not-in-maintenance": {
    exit: 1,
    meaning: "A node that should be in maintenance mode is already configured.",
  },
  "talos/config-rejected": { exit: 1, meaning: "A node rejected its machine configuration." },
  "talos/not-found": { exit: 1, meaning: "A node does not have the requested file, service or resource." },
  "talos/unsupported": { exit: 1, meaning: "A node does not support this call in its current mode or role." },
  "talos/call-failed": { exit: 1, meaning: "A node's machine API returned an error." },
  "talos/malformed": { exit: 1, meaning: "A Talos response or file has an unexpected format." },
  "talos/render-failed": { exit: 1, meaning: "talosctl could not generate the machine configurations." },

  "kubernetes/conflict": {
    exit: 1,
    meaning: "A field that castle would write is owned by another field manager.",
  },
  "kubernetes/kubeconfig": { exit: 1, meaning: "A kubeconfig cannot be read." },
  "kubernetes/not-ready": { exit: 1, meaning: "An object in the cluster reports a failure." },
  "kubernetes/refused": { exit: 1, meaning: "The Kubernetes API does not accept the credentials." },
  "kubernetes/helm-failed": { exit: 1, meaning: "Helm cannot download or install the pod network's chart." },
  "kubernetes/rejected": { exit: 1, meaning: "The Kubernetes API does not accept an object." },
  "kubernetes/role-too-wide": {
    exit: 1,
    meaning: "The cluster would let a read-only kubeconfig write, or read Secrets.",
  },
  "kubernetes/timed-out": { exit: 4, meaning: "An object in the cluster did not become ready in time." },
  "kubernetes/unknown-kind": { exit: 1, meaning: "The cluster does not know this kind of object." },
  "kubernetes/unreachable": { exit: 4, meaning: "The Kubernetes API does not respond." },

  "lifecycle/timed-out": { exit: 4, meaning: "A step timed out." },
  "lifecycle/locked": { exit: 1, meaning: "Another castle command is changing this cluster." },
  "lifecycle/lock-lost": {
    exit: 1,
    meaning: "Another operator took over the cluster's lock while the command was running.",
  },
  "lifecycle/foreign-node": {
    exit: 1,
    meaning: "A node belongs to another cluster, or still has an old cluster's disk.",
  },
  "lifecycle/address-taken": {
    exit: 1,
    meaning: "An address that the cluster needs is already in use.",
  },
  "lifecycle/not-adoptable": { exit: 1, meaning: "castle cannot read or describe the running cluster." },
  "lifecycle/handed-over": { exit: 1, meaning: "castle leave has handed the cluster over." },
  "lifecycle/in-maintenance": { exit: 1, meaning: "The command needs a node whose host is in maintenance." },
  "lifecycle/still-running": { exit: 1, meaning: "A machine could not be shut down." },
  "lifecycle/not-started": {
    exit: 1,
    meaning: "A machine could not be started, or runs under another name.",
  },
  "lifecycle/not-raised": {
    exit: 1,
    meaning: "The cluster has not been created, or the secret store lacks its credentials.",
  },
  "lifecycle/needs-yes": { exit: 2, meaning: "The command would destroy something and needs --yes." },
  "lifecycle/unplanned": {
    exit: 1,
    meaning: "The command was about to destroy something that its plan did not name.",
  },
  "lifecycle/quorum": { exit: 1, meaning: "etcd would lose its quorum, or has lost it." },
  "lifecycle/unfinished": {
    exit: 1,
    meaning: "An earlier operation was interrupted and has to be finished first.",
  },
  "lifecycle/cni-change": {
    exit: 2,
    meaning: "The CNI in castle.yaml differs from that of the cluster or the backup.",
  },
  "lifecycle/upgrade-order": {
    exit: 2,
    meaning: "The versions in castle.yaml differ from the running ones, or there is no upgrade path to them.",
  },
  "lifecycle/untested-version": {
    exit: 2,
    meaning:
      "Talos or Kubernetes is newer than this castle knows, and the command would configure, wipe, or delete machines.",
  },
  "lifecycle/upgrade-blocked": {
    exit: 3,
    meaning: "The upgrade did not start because a preflight check failed.",
  },
  "lifecycle/drain-blocked": {
    exit: 4,
    meaning: "Pods could not be evicted from a node, so it was not taken down.",
  },
  "lifecycle/storage-at-risk": {
    exit: 1,
    meaning: "Taking the node down would endanger data in Ceph or Longhorn.",
  },
  "lifecycle/upgrade-failed": {
    exit: 4,
    meaning: "A component or node did not become ready after an upgrade.",
  },
  "lifecycle/etcd-failed": { exit: 1, meaning: "A control plane cannot pull the image of etcd." },
  "lifecycle/not-applied": {
    exit: 1,
    meaning: "A node accepted a machine configuration but runs another one.",
  },
  "lifecycle/quarantined": {
    exit: 1,
    meaning: "An address belonged to a removed node that other systems still reference.",
  },
  "lifecycle/address-changed": {
    exit: 2,
    meaning: "castle.yaml changes the address of an existing node or the VIP.",
  },
  "lifecycle/no-such-node": { exit: 2, meaning: "The cluster has no node with that name." },
  "lifecycle/no-room": { exit: 2, meaning: "The network does not have enough free addresses." },
  "lifecycle/secrets-lost": {
    exit: 1,
    meaning: "Machines exist, but the secrets they were created with are missing.",
  },
} as const satisfies Record<string, CatalogueEntry>;
