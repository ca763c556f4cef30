import type { ComponentChildren } from "preact";
import { Mark, Meter, type Mood } from "./marks.tsx";
import { formatSeconds, secondsSince } from "./time.ts";
import type { DashboardNode } from "../src/features/dashboard/documents.ts";

const GIB = 1024 ** 3;
const ROLES = new Map([
  ["controlPlanes", "control plane"],
  ["workers", "worker"],
]);

/** Shows the machines, or the planned ones if the cluster does not exist yet. */
export function Nodes({
  nodes,
  now,
}: {
  readonly nodes: readonly DashboardNode[];
  readonly now: number;
}): ComponentChildren {
  const isPlanned = nodes.every(({ power }) => power === "missing");
  return (
    <ul class="nodes" aria-label="Nodes">
      {nodes.map((node) => (
        <Machine key={node.name} node={node} isPlanned={isPlanned} now={now} />
      ))}
    </ul>
  );
}

interface MachineProps {
  readonly node: DashboardNode;
  readonly isPlanned: boolean;
  readonly now: number;
}

function Machine({ node, isPlanned, now }: MachineProps) {
  const { name, pool, address, host, etcd, vip, talos, kubelet, load, dataDisk } = node;
  const used = dataDisk && 1 - dataDisk.free / dataDisk.size;
  const mood = isPlanned ? "unknown" : moodOf(node);
  return (
    <li class={`machine ${mood}`}>
      <h3>
        <Mark mood={mood} /> {name}
      </h3>
      <p class="quiet">
        {ROLES.get(pool) ?? `pool ${pool}`} · {address} · {host}
      </p>
      <p>{isPlanned ? "Planned" : describe(node, now)}</p>
      <p class="badges">
        {etcd !== undefined && <span class="badge">{`etcd ${etcd}`}</span>}
        {vip && <span class="badge">VIP</span>}
        {node.unknown?.map((field) => (
          <span key={field} class="badge">{`${field === "vip" ? "VIP" : "etcd"} unknown`}</span>
        ))}
      </p>
      {load !== undefined && (
        <>
          <Meter label="CPU" share={load.processors} words={`${Math.round(100 * load.processors)} %`} />
          <Meter
            label="RAM"
            share={load.totalMemory === 0 ? 0 : load.memory / load.totalMemory}
            words={`${(load.memory / GIB).toFixed(1)} GiB`}
          />
        </>
      )}
      {used !== undefined && <Meter label="Data" share={used} words={`${Math.round(100 * used)} %`} />}
      {talos !== undefined && (
        <p class="quiet versions">
          <span>Talos {talos}</span> <span>Kubernetes {kubelet ?? "?"}</span>
        </p>
      )}
    </li>
  );
}

function moodOf({ power, maintenance, stage, kubernetes, silentSince }: DashboardNode): Mood {
  if (maintenance === true) return "warning";
  if (power === "stopped" || power === "missing") return "bad";
  if (silentSince !== undefined) return "unknown";
  if (stage === "running" && kubernetes === "ready") return "good";
  return power === "unknown" || stage === "unknown" ? "unknown" : "warning";
}

function describe(node: DashboardNode, now: number): string {
  const { power, offSince, stage, kubernetes, silentSince } = node;
  if (node.maintenance === true) return "In maintenance";
  if (silentSince !== undefined && power !== "stopped" && power !== "missing") {
    const before = stage === "unknown" || stage === "silent" ? "" : `; last seen ${stage}`;
    return `No status for ${formatSeconds(secondsSince(silentSince, now))}${before}`;
  }
  if (power === "missing") return "Machine does not exist";
  if (power === "stopped") {
    return offSince === undefined ? "Off" : `Off for ${formatSeconds(secondsSince(offSince, now))}`;
  }
  if (stage === "running")
    return kubernetes === "ready" ? "Ready" : `Kubernetes: ${kubernetes.replace("-", " ")}`;
  if (stage === "silent") return "Not responding";
  return stage === "unknown" ? "Not checked yet" : `Talos: ${stage}`;
}
