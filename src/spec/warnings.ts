import { findIdleMetrics, findUnwatchedSchedule, findWrittenTokens, listIdleReceivers } from "./alerts.ts";
import { hasPublicAuthority, isPrivateName } from "./authority.ts";
import { findBootstrapWarnings } from "./bootstrap-warnings.ts";
import { apiEndpoint, controlPlanes } from "./control-planes.ts";
import {
  findExtensionsInLab,
  findHardwareInLab,
  findMixedArchitectures,
  findQuorumOnOneHost,
} from "./node-warnings.ts";
import { findPatchedEndpoint } from "./patch-facts.ts";
import { findPatchWarnings } from "./patch-warnings.ts";
import type { Castle } from "./castle.ts";
import { findDecimalPermissions, findLeftPlaceholders, findStrayValueKey } from "./patch-leftovers.ts";
import { listStorageNodes, listWorkloadNodes } from "./workload-nodes.ts";
import { listContainers } from "./driver.ts";
import { listMistakeWarnings } from "./mistakes/find-mistakes.ts";

/** Valid settings that the user should know about before creating the cluster. */
export interface SpecWarning {
  /** Stable, kebab-case. */
  readonly id: string;
  readonly message: string;
  readonly hint?: string;
}

/** The warnings of a valid cluster, in a fixed order. */
export function warnings(castle: Castle): readonly SpecWarning[] {
  return [
    findQuorumOnOneHost,
    noRedundancy,
    findEvenQuorum,
    findSingleEndpoint,
    noWorkers,
    noDiscovery,
    findMixedArchitectures,
    findExtensionsInLab,
    findHardwareInLab,
    nothingInstalls,
    ingressWithoutPool,
    monitoringAlone,
    grafanaInLab,
    encryptionInLab,
    findRareSchedule,
    findEmptySelection,
    findUnwatchedSchedule,
    findIdleMetrics,
    findUnreliableMounts,
    findRefusedSchedule,
    findPrivateNames,
    findLeftPlaceholders,
    findDecimalPermissions,
    findStrayValueKey,
  ]
    .map((look) => look(castle))
    .filter((warning) => warning !== undefined)
    .concat(
      findWrittenTokens(castle),
      listMistakeWarnings(castle),
      findPatchWarnings(castle),
      findBootstrapWarnings(castle),
    );
}

/** 1.10 and 1.12 unmounted user volumes when the kubelet restarted; in 1.13 it missed those that were mounted later. */
function findUnreliableMounts(castle: Castle): SpecWarning | undefined {
  const { version } = castle.talos;
  if (listStorageNodes(castle).length === 0 || !/^v1\.(?:1[02]\.[0-4]|13\.[0-2])\b/.test(version))
    return undefined;
  return {
    id: "talos-loses-mounts",
    message: `in Talos ${version} the kubelet can lose the data disk's mount, so pods with volumes may not start`,
    hint: "use a newer patch release: 1.10.5, 1.12.5 and 1.13.3 have the fix",
  };
}

function findRefusedSchedule({ backup, talos: { version } }: Castle): SpecWarning | undefined {
  if (backup.schedule === undefined || !/^v1\.(?:9\.[0-5]|10\.0)\b/.test(version)) return undefined;
  return {
    id: "talos-refuses-schedule",
    message: `scheduled backups fail in Talos ${version}, whose backup role cannot read etcd's status`,
    hint: "use a newer patch release: 1.9.6 and 1.10.1 have the fix",
  };
}

function findRareSchedule({ backup }: Castle): SpecWarning | undefined {
  if (backup.schedule === undefined || backup.maxAgeHours > 48) return undefined;
  if (/^@(?:hourly|daily|midnight)$|(?:\s+[*?]){3}$/.test(backup.schedule.trim())) return undefined;
  return {
    id: "rare-backup-schedule",
    message: `backup.schedule skips days, but a backup counts as late after ${backup.maxAgeHours} hours`,
    hint: "set backup.maxAgeHours to more than the longest time between two backups",
  };
}

function findEmptySelection({ backup }: Castle): SpecWarning | undefined {
  const all = backup.volumes.exclude?.find((entry) => /^(?:class:)?[*/]+$/.test(entry));
  if (all === undefined) return undefined;
  return {
    id: "few-volumes-selected",
    message: `backup.volumes.exclude has "${all}", so backups contain only the claims that include lists by their full names`,
    hint: "exclude only the claims that need no backup",
  };
}

function noRedundancy(castle: Castle): SpecWarning | undefined {
  if (controlPlanes(castle).length !== 1) return undefined;
  return {
    id: "single-control-plane",
    message: "one control plane: the cluster goes down if it fails",
    hint: "use three to tolerate the loss of one",
  };
}

function findEvenQuorum(castle: Castle): SpecWarning | undefined {
  const { length } = controlPlanes(castle);
  if (length % 2 === 1) return undefined;
  return {
    id: "even-control-planes",
    message:
      length === 2
        ? "two control planes: etcd stops if either of them fails"
        : `${length} control planes tolerate no more failures than ${length - 1}`,
    hint: `castle scale --control-planes ${length + 1}`,
  };
}

function findSingleEndpoint(castle: Castle): SpecWarning | undefined {
  const [first, second] = controlPlanes(castle);
  if (first === undefined || second === undefined || castle.network.vip !== undefined) return undefined;
  const endpoint = findPatchedEndpoint(castle) ?? apiEndpoint(castle);
  if (!endpoint.startsWith(`https://${first.address}:`)) return undefined;
  return {
    id: "api-without-vip",
    message: `network.vip is off: clients that use ${endpoint} lose the Kubernetes API while ${first.name} is down`,
    hint: "a running cluster must keep this address, because its tokens contain it; for a new one, set network.vip or network.endpoint",
  };
}

function noWorkers(castle: Castle): SpecWarning | undefined {
  if (listWorkloadNodes(castle).length > 0) return undefined;
  return {
    id: "no-workers",
    message: "no workers without taints: pods stay Pending unless they tolerate a taint",
    hint: "set nodes.workers, or nodes.controlPlanes.workloads: true",
  };
}

/** KubePrism, each node's local API load balancer, finds the control planes only through discovery. */
function noDiscovery({ network, nodes, talos }: Castle): SpecWarning | undefined {
  if (network.vip === undefined) return undefined;
  if (talos.discovery !== "off" || !nodes.some(({ role }) => role === "worker")) return undefined;
  return {
    id: "discovery-off",
    message:
      "talos.discovery is off: workers reach the control planes only through the VIP, so they lose the Kubernetes API during every VIP failover",
    hint: "remove talos.discovery, or set it to your own discovery service",
  };
}

function nothingInstalls({ gitops, ingress, monitoring, sites }: Castle): SpecWarning | undefined {
  if (gitops !== undefined) return undefined;
  const sections = [
    ...(ingress === undefined ? [] : ["ingress"]),
    // Not for metricsServer, which earlier versions of `castle init` wrote without a repository.
    ...(monitoring?.prometheus === true || monitoring?.grafana === true ? ["monitoring"] : []),
    ...(sites === undefined || sites.length === 0 ? [] : ["sites"]),
  ];
  if (sections.length === 0) return undefined;
  return {
    id: "no-gitops",
    message: `${sections.join(", ")}: installed by Flux, which requires gitops`,
    hint: "add gitops with a repository",
  };
}

function ingressWithoutPool({ ingress, loadBalancer }: Castle): SpecWarning | undefined {
  if (ingress === undefined || (ingress.address ?? loadBalancer?.pool) !== undefined) return undefined;
  if (loadBalancer !== undefined) {
    return {
      id: "ingress-without-address",
      message: "castle cannot check or open the sites without knowing the address of the ingress",
      hint: "set ingress.address to an address from your load balancer",
    };
  }
  return {
    id: "ingress-without-pool",
    message: "ingress gets no address without loadBalancer.pool",
    hint: "add loadBalancer with a pool of free addresses",
  };
}

function monitoringAlone(castle: Castle): SpecWarning | undefined {
  const { monitoring } = castle;
  if (monitoring === undefined || monitoring.prometheus) return undefined;
  const grafana = { key: "monitoring.grafana", hint: "set monitoring.prometheus: true" };
  const idle = [...(monitoring.grafana ? [grafana] : []), ...listIdleReceivers(castle)];
  if (idle[0] === undefined) return undefined;
  return {
    id: "monitoring-without-prometheus",
    message: `${idle.map(({ key }) => key).join(" and ")}: no effect without Prometheus`,
    hint: idle[0].hint,
  };
}

function grafanaInLab({ hypervisor, monitoring }: Castle): SpecWarning | undefined {
  if (hypervisor.kind !== "lab" || hypervisor.internet !== false || monitoring?.grafana !== true)
    return undefined;
  return {
    id: "grafana-in-lab",
    message: "Grafana is not installed: hypervisor.lab.internet is false, so its image cannot be pulled",
  };
}

function encryptionInLab(castle: Castle): SpecWarning | undefined {
  if (listContainers(castle).length === 0 || castle.disks?.encryption === undefined) return undefined;
  return {
    id: "encryption-in-lab",
    message:
      "disks.encryption is ignored on the lab's containers: their disks are folders, which Talos cannot encrypt, so data is stored unencrypted",
    hint: "to run virtual machines, set hypervisor.lab.driver: qemu",
  };
}

function findPrivateNames(castle: Castle): SpecWarning | undefined {
  const { sites = [], ingress } = castle;
  const hosts = [...new Set([...sites.map(({ host }) => host), ...(ingress?.hosts ?? [])])].filter(
    isPrivateName,
  );
  if (hosts.length === 0 || !hasPublicAuthority(castle)) return undefined;
  return {
    id: "name-not-public",
    message: `no public certificate authority issues certificates for ${hosts.join(", ")}: the domain is private or reserved`,
    hint: "use a domain that you own, or set ingress.tls.acme and ingress.tls.ca to a private authority",
  };
}
