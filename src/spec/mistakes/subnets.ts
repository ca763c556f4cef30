import { getAt, getList } from "../config-tree.ts";
import { findClusterDns, findPatchedSubnets } from "../patch-facts.ts";
import { listUserPatches } from "../patch-translation.ts";
import { containsAddress } from "../patched-subnets.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { listDocuments, listInterfaces } from "./node-config.ts";
import { formatNetwork, parseCidr } from "../address.ts";

export function subnetsOverlap(one: string, other: string): boolean {
  return containsAddress(one, other) || containsAddress(other, one);
}

const USUAL_SUBNETS = { podSubnets: "10.244.0.0/16", serviceSubnets: "10.96.0.0/12" };

/** A control plane's patches decide them, also for a worker whose own configuration has none. */
export function listClusterSubnets({ castle }: Subject, key: keyof typeof USUAL_SUBNETS): readonly string[] {
  const patches = castle.nodes.slice(0, 1).flatMap((plane) => listUserPatches(castle, plane));
  return findPatchedSubnets(patches, key) ?? [USUAL_SUBNETS[key]];
}

interface UsedSubnet {
  /** With or without a prefix length. */
  readonly subnet: string;
  readonly title: string;
}

/** The networks of the node's other links, and the servers that it calls. */
export function listUsedSubnets({ castle, node, config }: Subject): readonly UsedSubnet[] {
  const { v1alpha1, documents } = config;
  const { dns, ntp } = castle.network;
  const groups = {
    "a card's network": node.nics.flatMap(({ address }) => parseCidr(address) ?? []).map(formatNetwork),
    "a link's address": [...listInterfaces(config), ...documents].flatMap((link) => [
      ...getList(link, "addresses"),
      getAt(link, "cidr"),
    ]),
    "the name server": [
      ...dns,
      ...getList(v1alpha1, "machine.network.nameservers"),
      ...listDocuments(config, "ResolverConfig").flatMap((resolver) => getList(resolver, "nameservers")),
    ],
    "the time server": [
      ...ntp,
      ...getList(v1alpha1, "machine.time.servers"),
      ...listDocuments(config, "TimeSyncConfig").flatMap((sync) => getList(sync, "ntp.servers")),
    ],
    "the server": [castle.registry, castle.gitops?.repository].map(
      (url) => /^(?:\w+:\/\/)?(?:[^@/]*@)?([\d.]+)[:/]/.exec(url ?? "")?.[1],
    ),
    "the load balancer's address": castle.loadBalancer?.pool?.split("-") ?? [],
  };
  return Object.entries(groups).flatMap(([title, entries]) =>
    entries
      .map((entry) => getAt(entry, "address") ?? entry)
      .filter((subnet) => typeof subnet === "string")
      .map((subnet) => ({ subnet, title })),
  );
}

/** `checkNetwork` has done this for network.cidr. */
export function checkSubnets(subject: Subject): readonly Mistake[] {
  const { castle, config, quote } = subject;
  const services = listClusterSubnets(subject, "serviceSubnets");
  const pods = listClusterSubnets(subject, "podSubnets");
  const { address: clusterDns } = findClusterDns(castle);
  // A node may use the cluster's name server on purpose.
  const used = listUsedSubnets(subject).filter(({ subnet }) => subnet.split("/")[0] !== clusterDns);
  const routes = [...listInterfaces(config), ...config.documents]
    .flatMap((link) => getList(link, "routes"))
    .map((route) => String(getAt(route, "network") ?? getAt(route, "destination")))
    .filter((subnet) => !services.some((other) => containsAddress(subnet, other)))
    .map((subnet) => ({ subnet, title: "the route to" }));
  const podNetworks = pods.map((subnet) => ({ subnet, title: "the pods' network" }));
  return [
    {
      what: "Services",
      key: "serviceSubnets",
      subnets: services,
      others: [...used, ...routes, ...podNetworks],
    },
    { what: "pods", key: "podSubnets", subnets: pods, others: used },
  ].flatMap(({ what, key, subnets, others }) =>
    subnets.flatMap((own) => {
      const met = others.find(({ subnet }) => subnetsOverlap(own, subnet));
      if (met === undefined) return [];
      return {
        id: "subnets-overlap",
        message: `${met.title} ${quote(met.subnet)} overlaps ${quote(own)}, the network of the ${what}, so its traffic can be dropped or misrouted`,
        hint: `use another network; a new cluster can also move its ${what} with a patch of cluster.network.${key}`,
        words: [met.subnet],
      };
    }),
  );
}
