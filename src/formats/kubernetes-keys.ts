/*
 * Every name under castle.dev/. Running clusters, GitOps repositories, and backups of etcd have them, so none is ever
 * renamed. This file imports nothing, because the programs that run in the cluster bundle it.
 */

// Set by the user

/** On a pod, followed by the name of a setting, as in castle.dev/backup-stop. */
export const HOOK_ANNOTATION_PREFIX = "castle.dev/backup-";
/** On a pod, "true": it is stopped while its volumes are read. */
export const BACKUP_STOP_ANNOTATION = `${HOOK_ANNOTATION_PREFIX}stop`;
/** On a pod: whether a backup may pause it. */
export const BACKUP_PAUSE_ANNOTATION = `${HOOK_ANNOTATION_PREFIX}pause`;
/** On a pod, "false": a verification does not judge its application. */
export const BACKUP_VERIFY_ANNOTATION = `${HOOK_ANNOTATION_PREFIX}verify`;
/** On a PersistentVolume, "true" or "false": whether its data is outside the nodes. */
export const EXTERNAL_ANNOTATION = "castle.dev/external";
/** On a Cluster: `backup` for castle's backup, or `archive` for the archive even if castle cannot tell that it is current. */
export const RESTORE_FROM_ANNOTATION = "castle.dev/restore-from";

// Nodes

/** On control planes. It tells `cni: cilium` from `none`, which are the same to Talos. */
export const CNI_ANNOTATION = "castle.dev/cni";
/** The labels that castle has set, so that it removes no others. */
export const OWNED_LABELS_ANNOTATION = "castle.dev/labels";
/** The same for taints. */
export const OWNED_TAINTS_ANNOTATION = "castle.dev/taints";
/** Marks the nodes that castle has cordoned for any restart, so that it uncordons no others. */
export const CORDON_ANNOTATION = "castle.dev/upgrade";
/** The host that is in maintenance. */
export const MAINTENANCE_ANNOTATION = "castle.dev/maintenance";
/** What was ready before a maintenance. It is on one Node of the host, because another operator may end it. */
export const READY_BEFORE_ANNOTATION = "castle.dev/ready-before";
/**
 * On each node that the last Talos step changed. A replaced node has none, and the first releases set only `before` and
 * `after`.
 */
export const TALOS_STEP_ANNOTATIONS = {
  before: "castle.dev/talos-before",
  after: "castle.dev/talos-after",
  schematic: "castle.dev/schematic-before",
  wanted: "castle.dev/schematic-after",
  hadGuestAgent: "castle.dev/guest-agent-before",
  bootId: "castle.dev/install-boot-id",
} as const;

// Claims and volumes

/** The provisioner of castle's storage class. */
export const PROVISIONER_NAME = "castle.dev/local-path";
/** On a claim, with its UID: it has no data, so the provisioner may create an empty volume. */
export const NEW_VOLUME_ANNOTATION = "castle.dev/new-volume";
/** On a claim that castle has found with data, or has restored. checked-mark.ts has its format. */
export const CHECKED_ANNOTATION = "castle.dev/checked";
/** On a claim that 0.5.0 has restored. */
export const FORMER_RESTORED_ANNOTATION = "castle.dev/restored";
/** On a claim that castle has created without its `dataSource`: the kind and name of that source. */
export const DROPPED_SOURCE_ANNOTATION = "castle.dev/dropped-source";
/** Set while the first of Argo CD's sync options is castle's. */
export const NO_PRUNE_ANNOTATION = "castle.dev/no-prune";
/** On a PersistentVolume: it may be deleted. */
export const DELETABLE_ANNOTATION = "castle.dev/deletable";
/** On a wiped PersistentVolume: the UID of its claim at that time. If another claim binds it, it may have data again. */
export const WIPED_ANNOTATION = "castle.dev/wiped";
/** On castle's namespace, for checkouts whose store does not know yet that this cluster has its claims. */
export const CLAIMS_RECREATED_ANNOTATION = "castle.dev/claims-recreated";
/** On the pods that exist only during a backup or a restore. */
export const TEMPORARY_LABEL = "castle.dev/temporary";

// Holds

/** On the admission policy and the binding of a hold. */
export const HOLD_LABEL = "castle.dev/hold";
/** NAMESPACE/NAME of the held claim. */
export const HOLD_CLAIM_ANNOTATION = "castle.dev/claim";
/** The command that placed the hold. */
export const HOLD_COMMAND_ANNOTATION = "castle.dev/command";
/** The hold's `Recovery` as JSON. */
export const HOLD_RECOVERY_ANNOTATION = "castle.dev/recovery";
/** On the admission policy that pauses Helm's remediation: the releases to which it applies. */
export const SCOPE_ANNOTATION = "castle.dev/scope";

// The backup schedule

/** On the CronJob: the spec's `backup` section as JSON. */
export const SECTION_ANNOTATION = "castle.dev/backup";
/** On the CronJob: the MiB that its pod requests. */
export const MEMORY_ANNOTATION = "castle.dev/memory-mib";
/** On the Secret: a digest of its inputs. Its content cannot be compared, because it differs each time it is generated. */
export const INPUTS_ANNOTATION = "castle.dev/inputs";
/** On the Secret: the machine IDs in its settings, separated by commas. */
export const MACHINE_IDS_ANNOTATION = "castle.dev/machine-ids";
/** On the Secret: the digest of the settings with which a pod has written to the location. */
export const PROVEN_ANNOTATION = "castle.dev/proven";
/** On the objects that castle adds to the owner's Prometheus. */
export const BACKUP_METRICS_LABEL = "castle.dev/backup-metrics";

// The platform and applications

/** The folder's name, on the Kustomization of a folder in PATH/apps. */
export const APP_ANNOTATION = "castle.dev/app";
/** On a namespace that `castle app remove` has yet to delete, with the application's name. */
export const REMOVAL_ANNOTATION = "castle.dev/remove-with";
/** The ACME directory of a site's issuer, on the Secret with its certificate. */
export const DIRECTORY_ANNOTATION = "castle.dev/acme-directory";
/** Names the Service's load balancer, unless that is castle's MetalLB. */
export const PROVIDER_LABEL = "castle.dev/load-balancer";
/** On Flux's Secrets: the fingerprints of the credentials that a rotation has replaced, separated by commas. */
export const RETIRED_ANNOTATION = "castle.dev/retired";
/** On the bindings of `castle access`: the role. */
export const ROLE_LABEL = "castle.dev/role";

// A new value of one of these restarts a pod, or makes a controller look at an object again.

/** On a pod template: the digest of its configuration. */
export const CONFIG_ANNOTATION = "castle.dev/config";
/** On a pod template: the digest of castle's program. */
export const AGENT_ANNOTATION = "castle.dev/agent";
/** On a pod template. It names the CA, so that a resumed rotation restarts nothing twice. */
export const KUBERNETES_CA_ANNOTATION = "castle.dev/kubernetes-ca";
/** On the static pod that clears etcd's data. */
export const ATTEMPT_ANNOTATION = "castle.dev/attempt";
/** On a workload whose pods were rejected. */
export const RETRIED_ANNOTATION = "castle.dev/retriedAt";
/** On a workload whose claim is no longer held. */
export const WAKE_ANNOTATION = "castle.dev/wake";
/** On an Order of cert-manager, once its issuer is ready. */
export const ISSUER_READY_ANNOTATION = "castle.dev/issuer";
/** On the pod of an alert server that a test has refreshed: the time of that test. */
export const TESTED_ANNOTATION = "castle.dev/tested";

// The temporary copy of a cluster, in a drill or a rehearsal

/** The provisioner that its volumes name. */
export const TWIN_PROVISIONER = "castle.dev/twin";
/** On a new volume: why it has no folder. */
export const NO_DATA_ANNOTATION = "castle.dev/no-data";

// Outside a cluster

/** The kubeconfig extension in which castle lists other addresses of the API. kubectl ignores it. */
export const ALTERNATIVES_EXTENSION = "castle.dev/alternatives";
/** The first field of every JSON document that castle prints. */
export const API_VERSION = "castle.dev/v1alpha1";
