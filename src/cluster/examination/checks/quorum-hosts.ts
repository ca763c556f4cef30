import { majority } from "../../infrastructure/quorum/quorum-status.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { warning } from "../advice.ts";
import { onCluster, type Rule } from "../rule.ts";

/** A placement that castle.yaml itself asks for is no finding: `castle validate` warns about that. */
export const quorumHosts: Rule = {
  id: "quorum-hosts",
  title: "etcd keeps its quorum if one host fails",
  appliesTo: ({ castle, hosts }) =>
    hosts !== undefined && controlPlanes(castle).length >= 3 && castle.hypervisor.kind !== "none",
  explainSkip: ({ castle, hosts }) => {
    const planned = findQuorumHost(controlPlanes(castle), ({ host }) => host);
    if (planned !== undefined) return `castle.yaml places the quorum on ${planned}`;
    return hosts === "unknown" && "the hypervisor did not report where the machines are";
  },
  diagnose: onCluster(({ castle, hosts }) => {
    const planes = controlPlanes(castle);
    const locate = ({ name, host }: CastleNode) =>
      (hosts === "unknown" ? undefined : hosts?.get(name)) ?? host;
    const host = findQuorumHost(planes, locate);
    if (host === undefined) return [];
    const there = planes.filter((node) => locate(node) === host);
    const moves = planes
      .filter((node) => locate(node) !== node.host)
      .map((node) => `VM ${node.vmid} to ${node.host}`);
    const message = `it runs ${there.map(({ name }) => name).join(", ")}, so etcd loses its quorum if this host fails`;
    return [warning(host, message, `in Proxmox, migrate ${moves.join(", and ")}`)];
  }),
};

function findQuorumHost(
  planes: readonly CastleNode[],
  locate: (node: CastleNode) => string,
): string | undefined {
  const hosts = planes.map(locate);
  return hosts.find((host) => hosts.filter((other) => other !== host).length < majority(planes.length));
}
