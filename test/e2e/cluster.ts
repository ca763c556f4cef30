import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { lanNamespace } from "../../src/lab/namespaces.ts";
import { runcRoot } from "../../src/lab/machine/names.ts";
import type { CastleNode } from "../../src/spec/castle.ts";
import { parseWithoutFiles } from "../../src/cluster/config/referenced-files.ts";
import { poll } from "../../src/support/poll.ts";
import { run } from "../../src/support/run.ts";
import { part } from "../fixtures/parts.ts";
import { type CastleCommand, EVENTUALLY, type Status, statusShape } from "./castle-command.ts";

export type Node = Pick<CastleNode, "name" | "role" | "address" | "vmid" | "mac">;

export async function nodesOf(castle: CastleCommand): Promise<readonly Node[]> {
  const parsed = parseWithoutFiles(await readFile(join(castle.folder, "castle.yaml"), "utf8"), "castle.yaml");
  if ("problems" in parsed) throw new Error(parsed.problems.map(({ message }) => message).join("; "));
  return parsed.castle.nodes;
}

const record = z.object({ init_process_pid: z.int(), init_process_start: z.int() });

/** One line a machine, which a restart of the machine changes. */
export async function bootsOf(castle: CastleCommand, nodes: readonly Node[]): Promise<readonly string[]> {
  return Promise.all(
    nodes.map(async ({ name, vmid }) => {
      const { init_process_pid: pid, init_process_start: started } = await initOf(castle, vmid);
      return `${name} ${pid} ${started}`;
    }),
  );
}

/** A value that each restart changes, for the kubelets and the pods of the control plane, by COMPONENT-NODE. */
export async function readComponentStarts(
  castle: CastleCommand,
  nodes: readonly Node[],
): Promise<ReadonlyMap<string, string>> {
  const output =
    'jsonpath={range .items[*]}{.metadata.name} {.status.containerStatuses[*].containerID}{"\\n"}{end}';
  const pods = await castle.kubectl(
    "-n",
    "kube-system",
    "get",
    "pods",
    "-l",
    "tier=control-plane",
    "-o",
    output,
  );
  const starts = new Map([...pods.matchAll(/^(\S+) (.*)$/gm)].map(([, pod = "", id = ""]) => [pod, id]));
  for (const { name } of nodes) {
    const metrics = await castle.kubectl("get", "--raw", `/api/v1/nodes/${name}/proxy/metrics`);
    starts.set(`kubelet-${name}`, z.string().parse(/^process_start_time_seconds (.+)$/m.exec(metrics)?.[1]));
  }
  return starts;
}

async function initOf(castle: CastleCommand, vmid: number) {
  const file = join(runcRoot(castle.name), String(vmid), "state.json");
  return record.parse(JSON.parse(await readFile(file, "utf8")));
}

export async function status(castle: CastleCommand): Promise<Status | undefined> {
  const { stdout } = await castle.try("status", "-o", "json");
  const parsed = statusShape.safeParse(JSON.parse(stdout));
  return parsed.success ? parsed.data : undefined;
}

/** Waits until `castle status` says what is wanted. */
export async function waitForStatus(
  castle: CastleCommand,
  wanted: (status: Status) => boolean,
  what: string,
): Promise<Status> {
  let last: Status | undefined;
  return poll(
    async () => {
      last = await status(castle);
      return last !== undefined && wanted(last) ? last : undefined;
    },
    {
      ...EVENTUALLY,
      onTimeout: () => new Error(`${castle.name} was not ${what}: ${JSON.stringify(last, undefined, 2)}`),
    },
  );
}

const healthShape = z.array(z.object({ endpoint: z.string(), health: z.boolean() }));
const membersShape = z.object({
  members: z.array(z.object({ name: z.string(), isLearner: z.boolean().optional() })),
});

export async function etcdctl(castle: CastleCommand, controlPlanes: readonly Node[]) {
  const ask = (...args: readonly string[]) => askEtcd(castle, controlPlanes, args);
  return {
    health: healthShape.parse(await ask("endpoint", "health")),
    members: membersShape.parse(await ask("member", "list")).members,
  };
}

/** The folder in which a running control plane keeps ca.crt, admin.crt and admin.key, as this host sees it. */
export async function findEtcdCertificates(castle: CastleCommand, { vmid }: Node): Promise<string> {
  return `/proc/${(await initOf(castle, vmid)).init_process_pid}/root/system/secrets/etcd`;
}

/**
 * Asks etcd with the real etcdctl from inside the LAN, with the certificate that etcd's first node keeps for itself.
 * @returns what etcdctl answered in JSON
 */
export async function askEtcd(
  castle: CastleCommand,
  controlPlanes: readonly Node[],
  args: readonly string[],
): Promise<unknown> {
  const [first] = controlPlanes;
  if (first === undefined) throw new Error("no control planes");
  const certificates = await findEtcdCertificates(castle, first);
  const inLan = [`--net=/run/netns/${lanNamespace(castle.name)}`, "--", await part("etcdctl")];
  const endpoints = controlPlanes.map(({ address }) => `https://${address}:2379`).join(",");
  const trust = [
    `--cacert=${certificates}/ca.crt`,
    `--cert=${certificates}/admin.crt`,
    `--key=${certificates}/admin.key`,
  ];
  const { stdout } = await run("nsenter", [
    ...inLan,
    `--endpoints=${endpoints}`,
    ...trust,
    ...args,
    "-w",
    "json",
  ]);
  return JSON.parse(stdout);
}

/** Asks the cluster's own name server, by its service address, from inside a node's network namespace. */
export async function resolveInCluster(castle: CastleCommand, node: Node, name: string): Promise<string> {
  const script = `const r = new (require("dns").promises.Resolver)({ timeout: 1000, tries: 3 });
r.setServers(["10.96.0.10"]);
r.resolve4(process.argv[1]).then((a) => console.log(a.join()), (e) => console.log(e.code));`;
  const inside = `--net=/run/netns/castle-${castle.name}-${node.vmid}`;
  return (await run("nsenter", [inside, "--", process.execPath, "-e", script, name])).stdout.trim();
}

const systems = z.object({
  items: z.array(
    z.object({
      status: z.object({ nodeInfo: z.object({ osImage: z.string(), kubeletVersion: z.string() }) }),
    }),
  ),
});

/** The operating system and the kubelet that each node reports, as "Talos (v1.14.1), v1.37.3". */
export async function systemsOf(castle: CastleCommand): Promise<readonly string[]> {
  const { items } = systems.parse(JSON.parse(await castle.kubectl("get", "nodes", "-o", "json")));
  return items.map(({ status: { nodeInfo } }) => `${nodeInfo.osImage}, ${nodeInfo.kubeletVersion}`);
}

const labels = z.object({
  items: z.array(
    z.object({ metadata: z.object({ name: z.string(), labels: z.record(z.string(), z.string()) }) }),
  ),
});

/** What each node says to a label. */
export async function labelsOf(
  castle: CastleCommand,
  label: string,
): Promise<readonly (string | undefined)[]> {
  const { items } = labels.parse(JSON.parse(await castle.kubectl("get", "nodes", "-o", "json")));
  return items.map(({ metadata }) => metadata.labels[label]);
}

/**
 * Suspends a Kustomization of Flux, and waits until its controller has seen that: a reconciliation that is under way
 * goes on to its end, and reverts what is changed meanwhile.
 */
export async function suspendKustomization(castle: CastleCommand, name: string): Promise<void> {
  const request = `suspend-${Date.now()}`;
  const metadata = { annotations: { "reconcile.fluxcd.io/requestedAt": request } };
  const object = ["-n", "flux-system", `kustomization/${name}`];
  const patch = JSON.stringify({ metadata, spec: { suspend: true } });
  // A running reconciliation would revert the patch of a manager whose name starts with "kubectl" or "castle".
  await castle.kubectl("patch", ...object, "--field-manager=tests", "--type=merge", "-p", patch);
  const handled = `--for=jsonpath={.status.lastHandledReconcileAt}=${request}`;
  await castle.kubectl("wait", ...object, handled, "--timeout=180s");
}
