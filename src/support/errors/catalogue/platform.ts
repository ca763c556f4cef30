import type { CatalogueEntry } from "../exit-code.ts";

/** What runs in the cluster, and its data. */
export const platformErrors = {
  "platform/hand-edited": {
    exit: 3,
    meaning:
      "castle's generated folder in the GitOps repository was changed by hand, and nothing was written.",
  },
  "platform/apps-dropped": {
    exit: 3,
    meaning: "A change to `gitops` would make Flux delete applications, and was not applied.",
  },
  "platform/stalled": {
    exit: 1,
    meaning:
      "An object is stuck, such as a pod that cannot pull its image or be scheduled, or a Service without an address.",
  },
  "platform/certificate-failed": {
    exit: 1,
    meaning: "The certificate authority did not issue a site's certificate.",
  },
  "platform/host-unreachable": {
    exit: 1,
    meaning: "A site's host name does not point to the cluster's ingress.",
  },
  "platform/page-failed": { exit: 4, meaning: "A site was not served correctly over HTTPS." },
  "platform/webhook-unknown": {
    exit: 2,
    meaning: "The alert webhook URL is in neither castle.yaml nor the secret store.",
  },
  "platform/no-receiver": { exit: 2, meaning: "castle.yaml notifies nobody, so there is no alert to test." },
  "platform/issuer-secret-unknown": {
    exit: 2,
    meaning: "A certificate issuer needs a secret that is in neither the environment nor the secret store.",
  },
  "platform/foreign-cert-manager": {
    exit: 2,
    meaning: "The cluster has a cert-manager that castle did not install, and nothing was written.",
  },
  "platform/override-left-over": {
    exit: 3,
    meaning: "An override changes a component that castle no longer installs. Nothing was written.",
  },
  "platform/not-installed": {
    exit: 1,
    meaning: "The platform is not installed: castle.yaml has no gitops section, or the cluster is not up.",
  },

  "gitops/foreign-flux": {
    exit: 1,
    meaning: "castle cannot work with your own Flux, or one of its objects has the name of castle's.",
  },
  "gitops/unreachable": { exit: 4, meaning: "The GitOps repository's server does not respond." },
  "gitops/untrusted": {
    exit: 1,
    meaning: "The Git server's certificate or SSH host key is not trusted.",
  },
  "gitops/credentials": { exit: 1, meaning: "The GitOps repository rejected the credentials." },
  "gitops/not-a-repository": {
    exit: 1,
    meaning: "The GitOps repository does not exist, or these credentials cannot access it.",
  },
  "gitops/remote-invalid": { exit: 2, meaning: "The GitOps repository's address or branch cannot be used." },
  "gitops/branch-missing": {
    exit: 1,
    meaning: "The GitOps repository has commits, but the configured branch does not exist.",
  },
  "gitops/declined": {
    exit: 1,
    meaning: "A branch protection rule or a hook on the Git server declined the push.",
  },
  "gitops/race": {
    exit: 1,
    meaning: "The push to the GitOps branch repeatedly conflicted with other pushes.",
  },
  "gitops/path-taken": {
    exit: 1,
    meaning: "The path for castle's folder in the GitOps repository is already in use.",
  },
  "gitops/image-missing": {
    exit: 1,
    meaning: "No manifest in the GitOps repository references the site's image.",
  },
  "gitops/image-ambiguous": {
    exit: 1,
    meaning: "The GitOps repository references the site's image in more than one place.",
  },
  "gitops/image-unwritable": {
    exit: 1,
    meaning: "The image reference is an alias, a template or another construct that castle cannot edit.",
  },
  "gitops/image-automated": {
    exit: 1,
    meaning: "Flux image automation manages the site's image reference and would undo a release.",
  },
  "gitops/failed": { exit: 1, meaning: "Git failed for an unknown reason." },

  "app/edited": {
    exit: 1,
    meaning: "An application's folder has files that were added or edited outside castle.",
  },
  "app/failed": { exit: 1, meaning: "An application, its certificate or its removal has failed." },
  "app/not-enabled": { exit: 1, meaning: "The cluster is not set up to deploy or serve this application." },
  "app/not-found": { exit: 2, meaning: "The GitOps repository has no folder for this application." },
  "app/plain-secret": { exit: 2, meaning: "A values file seems to contain a password." },
  "app/taken": { exit: 1, meaning: "The application's name, host or namespace is already in use." },
  "app/timed-out": {
    exit: 4,
    meaning: "Timed out waiting for an application to become ready or be removed.",
  },
  "app/values": { exit: 2, meaning: "A values file cannot be used." },

  "diff/no-repository": { exit: 2, meaning: "The current folder is not in a Git working tree." },
  "diff/no-base": { exit: 2, meaning: "There is no commit to compare with." },
  "diff/incomplete-clone": { exit: 2, meaning: "A shallow or partial clone lacks the base or its files." },
  "diff/conflicts": { exit: 2, meaning: "The working tree has unresolved merge conflicts." },
  "diff/too-large": { exit: 1, meaning: "The repository exceeds a size limit." },
  "diff/not-rehearsable": {
    exit: 2,
    meaning: "Flux does not apply the change to the cluster in the backup.",
  },

  "backup/damaged": { exit: 1, meaning: "A backup or its etcd snapshot is damaged." },
  "backup/key": {
    exit: 1,
    meaning: "A backup was encrypted for another age identity, or its volumes with another key.",
  },
  "backup/foreign": { exit: 1, meaning: "A backup belongs to another cluster." },
  "backup/old": { exit: 1, meaning: "The backup is too old to restore without --allow-old." },
  "backup/version": {
    exit: 1,
    meaning:
      "The backup's Talos or Kubernetes version differs from castle.yaml, or the nodes' Talos cannot run it.",
  },
  "backup/etcd-data": { exit: 1, meaning: "A restore cannot remove etcd's data from a control plane." },
  "backup/data-loss": { exit: 1, meaning: "A restore could destroy data that the backup does not have." },
  "backup/not-found": { exit: 1, meaning: "The backup does not exist." },
  "backup/place": { exit: 1, meaning: "The backup location cannot be used." },
  "backup/locked": {
    exit: 1,
    meaning: "Another backup or restic process is using the volumes' repository.",
  },
  "backup/hook": { exit: 1, meaning: "A pod's backup command failed." },
  "backup/too-large": { exit: 1, meaning: "etcd's database is too large for a backup." },
  "backup/schedule": { exit: 1, meaning: "Scheduled backups cannot be set up." },
  "backup/metrics": { exit: 1, meaning: "The backup alerts cannot be added to your own Prometheus." },
  "backup/unproven": { exit: 1, meaning: "A backup could not be verified on this machine." },

  "volume/ambiguous": { exit: 2, meaning: "Several volumes match the name." },
  "volume/busy": { exit: 1, meaning: "Another operation on the volume is running or unfinished." },
  "volume/disk-full": { exit: 1, meaning: "A data disk is full." },
  "volume/duplicate": { exit: 1, meaning: "Several data disks have a volume for the same claim." },
  "volume/failed": { exit: 1, meaning: "A command on a data disk failed." },
  "volume/in-use": { exit: 1, meaning: "Pods still use the volume." },
  "volume/no-storage": { exit: 2, meaning: "The cluster or the node has no data disk." },
  "volume/node-has-data": { exit: 1, meaning: "A node that would be removed holds volumes." },
  "volume/not-found": { exit: 1, meaning: "The volume does not exist." },
  "volume/not-mounted": { exit: 1, meaning: "A node's data disk is not mounted." },
  "volume/not-restored": { exit: 1, meaning: "A claim is still waiting for its data." },
  "volume/unreachable": { exit: 4, meaning: "A node's data disk cannot be reached." },
} as const satisfies Record<string, CatalogueEntry>;
