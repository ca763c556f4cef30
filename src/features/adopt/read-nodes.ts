import pMap from "p-map";
import { z } from "zod";
import { defineKind } from "../../clients/talos/kinds.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { withServer } from "../../clients/kubernetes/kubeconfig.ts";
import { type Node, Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { APID_PORT } from "../../cluster/infrastructure/client-config.ts";
import type { Infrastructure } from "../../cluster/infrastructure/infrastructure.ts";
import type { NodeCards } from "../../clients/machines/adoption.ts";
import { addressPattern, parseAddress } from "../../spec/address.ts";
import type { Role } from "../../spec/castle.ts";
import { getAt } from "../../spec/config-tree.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import type { DiskSelector } from "../../spec/metal.ts";
import { identifySystemDisk, listBlockDevices } from "../../clients/talos/block-devices.ts";
import { TalosClient } from "../../clients/talos/client.ts";
import { splitDocuments } from "../../clients/talos/config-text.ts";
import { downloadKubeconfig } from "../../clients/talos/kubeconfig.ts";
import { type NodeNetwork, readNetwork } from "../../clients/talos/links.ts";
import { type EffectiveState, readNodeState } from "../../clients/talos/node-state.ts";
import type { FindSchematic } from "../../clients/talos/read-image.ts";
import { listResources } from "../../clients/talos/resources.ts";
import type { Credentials } from "../../clients/talos/talosconfig.ts";
import { readAs } from "../../cluster/backup/files/origin.ts";
import { findClaimState } from "../../cluster/backup/volumes/claim-states.ts";
import { surveyClaims } from "../../cluster/backup/volumes/selection.ts";
import { ALL_CLAIMS } from "../../spec/defaults.ts";
import { findTupprUpgrades } from "../upgrade/tuppr.ts";
import type { ClaimState } from "../../cluster/volumes/documents.ts";
import type { Finding } from "../../manifests/read/finding.ts";

const PARALLEL_NODES = 6;

/** A node of a running cluster, as it describes itself. */
export interface LiveNode extends EffectiveState, NodeCards {
  readonly role: Role;

  readonly kubelet: string;
  /** Without the prefix. */
  readonly address: string;
  readonly prefix: string;
  readonly usesDhcp: boolean;
  readonly network: NodeNetwork;

  readonly object?: Node;

  /** The system disk's serial number or WWID, if the node reports one. */
  readonly diskIdentity?: DiskSelector | undefined;
}

export interface ClusterEntry {
  readonly credentials: Credentials;
  /** HOST or HOST:PORT. One control plane is enough: it forwards the calls to the other nodes. */
  readonly endpoints: readonly string[];
  readonly reach: Infrastructure["reach"];
  /** For a node that shows only the ID of its schematic. */
  readonly findSchematic?: FindSchematic | undefined;
  readonly signal: AbortSignal;
}

const systemDisks = defineKind("runtime", "SystemDisks.block.talos.dev", { devPath: z.string() });

export interface LiveNodes {
  readonly nodes: readonly LiveNode[];
  readonly upgraders: readonly Finding[];
  readonly claims: readonly ClaimState[];
}

/**
 * Reads every Node that Kubernetes lists, what else upgrades them, and the claims. Changes nothing. Control planes come first.
 * @throws CastleError lifecycle/not-adoptable
 */
export async function readLiveNodes(entry: ClusterEntry): Promise<LiveNodes> {
  const { client, api } = await connect(entry);
  try {
    const listed = await list(api, Nodes, { signal: entry.signal });
    const unreachable: string[] = [];
    const nodes = await pMap(
      listed,
      (node) =>
        readNode(client, node, entry).catch((error: unknown) => {
          if (!isFailure(error)) throw error;
          unreachable.push(`${node.metadata.name}: ${error.message}`);
          return [];
        }),
      { concurrency: PARALLEL_NODES },
    );
    if (unreachable.length > 0) {
      throw new CastleError("lifecycle/not-adoptable", {
        message: `Not every node of the cluster can be read: ${unreachable.join("; ")}`,
        hint: "switch these nodes on. If one no longer exists, remove it first: kubectl delete node NAME",
      });
    }
    const rank = ({ role, address }: LiveNode) =>
      (role === "worker" ? 2 ** 32 : 0) + (parseAddress(address) ?? 0);
    const claims = await surveyClaims(api, { include: [ALL_CLAIMS] }, entry.signal);
    return {
      nodes: nodes.flat().sort((one, other) => rank(one) - rank(other)),
      upgraders: await findTupprUpgrades(api, entry.signal),
      claims: claims.map((claim) =>
        findClaimState(claim, { backups: [], copies: [], reader: readAs(undefined) }),
      ),
    };
  } finally {
    client.close();
    api.close();
  }
}

async function connect({ credentials, endpoints, reach, signal }: ClusterEntry) {
  const failures: string[] = [];
  for (const target of endpoints) {
    const [, host = target, port = APID_PORT] = /^(?:\w+:\/\/)?([^:/]+)(?::(\d+))?\/?$/.exec(target) ?? [];
    const client = new TalosClient({ endpoint: await reach(host, Number(port)), name: target, credentials });
    try {
      const [kubeconfig, network] = await Promise.all([
        downloadKubeconfig(client, { signal }),
        readNetwork(client, { signal }),
      ]);
      // The endpoint may be a forwarded port, and the kubeconfig's server a name that only the nodes resolve.
      const own = network.addresses.find(({ link }) => link === network.route?.link)?.address.split("/")[0];
      const server = await reach(own ?? host, API_PORT);
      return {
        client,
        api: new KubernetesApi(withServer(kubeconfig, `https://${server.host}:${server.port}`)),
      };
    } catch (error) {
      client.close();
      if (!isFailure(error)) throw error;
      failures.push(error.message);
    }
  }
  throw new CastleError("lifecycle/not-adoptable", {
    message: `No control plane can be read with this talosconfig: ${failures.join("; ")}`,
    hint: "name a control plane with --node ADDRESS. Talos shows a machine configuration only to the role os:admin, even for --dry-run",
  });
}

async function readNode(
  client: TalosClient,
  object: Node,
  { signal, findSchematic }: ClusterEntry,
): Promise<LiveNode> {
  const [{ name }, status] = [object.metadata, object.status];
  const internal = status.addresses.filter(({ type }) => type === "InternalIP").map(({ address }) => address);
  const settings = { signal, node: internal.find((one) => addressPattern.test(one)) ?? internal[0] ?? name };
  const [state, network, [disk]] = await Promise.all([
    readNodeState(client, settings, findSchematic),
    readNetwork(client, settings),

    listResources(client, systemDisks, settings),
  ]);
  const onRoute = network.addresses.filter(({ link }) => link === network.route?.link);
  const first = onRoute.find(({ address }) => address.startsWith(`${settings.node}/`)) ?? onRoute[0];
  if (first === undefined)
    throw new CastleError("lifecycle/not-adoptable", {
      message: "it has no IPv4 address with a default route",
    });
  const [address = "", prefix = ""] = first.address.split("/");

  const isWorker = splitDocuments(state.config.reveal()).some((document) =>
    /^(worker|join)$/.test(String(getAt(document, "machine.type"))),
  );
  return {
    ...state,
    name,
    role: isWorker ? "worker" : "controlplane",
    object,
    kubelet: status.nodeInfo.kubeletVersion,
    address,
    prefix,
    usesDhcp: network.dhcpLinks.includes(first.link),
    mac: network.macs.get(first.link) ?? "",
    cards: [...network.macs].map(([link, mac]) => ({
      mac,
      dhcp: network.dhcpLinks.includes(link),
      address: network.addresses.find((one) => one.link === link)?.address,
    })),
    network,

    diskIdentity: disk && identifySystemDisk(await listBlockDevices(client, settings)),
  };
}
