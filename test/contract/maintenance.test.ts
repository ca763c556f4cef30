import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { findMaintenance } from "../../src/cluster/infrastructure/maintenance.ts";
import { findHost, planMaintenance } from "../../src/features/maintenance/host-maintenance.ts";
import { stopCluster } from "../../src/features/maintenance/stop.ts";
import { selectProviders } from "../../src/clients/machines/providers.ts";
import type { CastleNode } from "../../src/spec/castle.ts";
import { known } from "../../src/spec/known.ts";
import { Secret } from "../../src/support/secret.ts";
import { StubApi } from "../fixtures/stub-api.ts";
import { fakeCastles, respondWith } from "../fixtures/talos/fake-castle.ts";
import { HealthyNodes } from "../fixtures/talos/healthy-nodes.ts";
import { record, TestLab } from "./hypervisor/lab.ts";
import { testCastle } from "./infra-castle.ts";
import { type handleUnaryCall, status } from "@grpc/grpc-js";
import { setTimeout as delay } from "node:timers/promises";

const castle = testCastle();
const [plane1, plane2] = [known(castle.nodes[0]), known(castle.nodes[1])];
const TAGS = "castle;castle-fortress;mine";
const createCastle = fakeCastles();
let lab: TestLab;
let offline: Set<string>;

beforeEach(async () => {
  offline = new Set();
  lab = await TestLab.start({ outages: { hosts: offline } });
  vi.spyOn(lab.driver, "hasBeenReady").mockResolvedValue(false);
  for (const { vmid, host, name } of castle.nodes)
    await lab.machine(vmid, host, { name, tags: TAGS, onboot: Number(name !== plane2.name), start: 1 });
});
afterEach(() => lab.remove());

interface Setup {
  readonly nodes?: readonly CastleNode[];
  /** The items of each Kubernetes resource; undefined: the API never responds. */
  readonly objects?: Record<string, readonly object[]>;
  readonly hasHypervisor?: boolean;
}

async function prepare({ nodes = castle.nodes, objects, hasHypervisor = true }: Setup = {}) {
  const edited = { ...castle, nodes };
  const healthy = new HealthyNodes(edited, plane1.name, "");
  const asked: string[] = [];
  const { run, clients } = await createCastle((node) => {
    const { machine, resources } = healthy.answersOf(node);
    const Shutdown = respondWith(() => ({ actorId: String(asked.push(node.name)) }));
    const Get: handleUnaryCall<unknown, unknown> = (call, reply) =>
      asked.includes(node.name)
        ? reply({ code: status.UNAVAILABLE })
        : Reflect.apply(known(resources?.["Get"]), undefined, [call, reply]);
    return { machine: { ...machine, Shutdown }, resources: { ...resources, Get } };
  }, edited);
  const kubernetes = await StubApi.open((_, path) =>
    objects === undefined
      ? new Promise(() => {})
      : { body: { items: objects[path.replace(/.*\/|\?.*/g, "")] ?? [] } },
  );
  onTestFinished(() => kubernetes.close());
  const { authority, certificate, key } = clients.credentials;
  const [ca, crt, encodedKey] = [authority, certificate, key.reveal()].map((pem) =>
    Buffer.from(pem).toString("base64"),
  );
  const talosconfig = { context: "own", contexts: { own: { ca, crt, key: encodedKey } } };
  await run.store.put({
    talosconfig: new Secret(JSON.stringify(talosconfig)),
    kubeconfig: kubernetes.kubeconfig,
  });
  const api = { host: "127.0.0.1", port: kubernetes.port };
  const infrastructure = {
    ...run.infrastructure,
    ...(hasHypervisor && { provider: selectProviders(lab.connection) }),
    api: () => Promise.resolve([api] as const),
    reach: async (address: string, port: number) =>
      port === 6443 ? api : run.infrastructure.reach(address, port),
  };
  const mark = async (node: CastleNode, isOn: boolean) =>
    (await infrastructure.provider(node)).power?.setMaintenance({ ...run, castle: edited }, node, isOn);
  return { run: { ...run, infrastructure }, mark, asked };
}

const readOptions = async ({ host, vmid }: CastleNode) =>
  record((await lab.call("GET", `nodes/${host}/qemu/${vmid}/config`)).data);
const annotate = (name: string, host: string) => ({
  metadata: { name, annotations: { "castle.dev/maintenance": host } },
});

const pod = (name: string, spec: object, kind = "StatefulSet") => ({
  metadata: {
    name: `${name}-0`,
    namespace: "home",
    ownerReferences: kind === "" ? [] : [{ kind, name, controller: true }],
  },
  spec: { nodeName: "fortress-worker-1", ...spec },
});
const claim = (claimName: string) => ({
  volumes: [{ name: "data", persistentVolumeClaim: { claimName } }],
});
const clock = (phase: string) => ({ applications: 200, end: Infinity })[phase] ?? 4_000;

describe("the mark of a maintenance", () => {
  it.each([
    [plane1, 1],
    [plane2, 0],
  ])("keeps a machine from starting with its host, and restores its settings (%#)", async (node, onboot) => {
    const { run, mark } = await prepare();
    await mark(node, true);
    await mark(node, true);
    expect(await readOptions(node)).toMatchObject({ onboot: 0 });
    expect([...(await findMaintenance(run))]).toEqual([[node.name, node.host]]);
    await mark(node, false);
    expect(await readOptions(node)).toMatchObject({ onboot, tags: TAGS });
    expect((await findMaintenance(run)).size).toBe(0);
  });

  it("is visible while the host is offline, and is removed only once the host is back", async () => {
    const { run, mark } = await prepare();
    await mark(plane2, true);
    offline.add(plane2.host);
    await mark(plane2, true);
    expect([...(await findMaintenance(run))]).toEqual([[plane2.name, "pve2"]]);
    await expect(mark(plane2, false)).rejects.toMatchObject({ code: "infra/host-offline" });
  });

  it("does not count on a copy of a machine", async () => {
    await lab.machine(9001, "pve1", { name: plane1.name, tags: `${TAGS};castle.maintenance` });
    expect((await findMaintenance((await prepare()).run)).size).toBe(0);
  });

  it("is read from the Nodes only if the hypervisor does not respond, or for a physical machine", async () => {
    const objects = { nodes: [annotate(plane1.name, "pve1"), annotate("nuc", "nuc")] };
    const nodes = [
      ...castle.nodes,
      { ...known(castle.nodes[4]), name: "nuc", host: "nuc", vmid: 0, metal: {} },
    ];
    const find = async (hasHypervisor: boolean) => [
      ...(await findMaintenance((await prepare({ nodes, objects, hasHypervisor })).run)).keys(),
    ];
    expect(await find(true)).toEqual(["nuc"]);
    expect(await find(false)).toEqual([plane1.name, "nuc"]);
  });
});

describe("the plan of a maintenance", () => {
  it("takes the nodes that are on the host now, not those that castle.yaml places there", async () => {
    const nodes = castle.nodes.map((node) => ({ ...node, host: "pve3" }));
    const found = await findHost((await prepare({ nodes })).run, "PVE1");
    expect(found.nodes.map(({ name }) => name)).toEqual(["fortress-cp-1", "fortress-worker-1"]);
  });

  it("refuses a second host although the first one's control plane still runs", async () => {
    const { run, mark } = await prepare({ objects: {} });
    await mark(plane2, true);
    expect(await planMaintenance(run, "pve2")).toMatchObject({ quorum: { healthy: 2, tolerance: 0 } });
    await expect(planMaintenance(run, "pve1")).rejects.toMatchObject({
      code: "lifecycle/quorum",
      hint: "castle maintenance end pve2",
    });
  });

  it("recommends castle stop for the host of the only control plane", async () => {
    const { run } = await prepare({ nodes: [plane1, ...castle.nodes.slice(3)], objects: {} });
    await expect(planMaintenance(run, "pve1")).rejects.toMatchObject({
      hint: expect.stringContaining("castle stop"),
    });
  });

  it("names the workloads that cannot move, and no others", async () => {
    const zone = "topology.kubernetes.io/zone";
    const nodes = castle.nodes.slice(3).map(({ name, host }) => ({
      metadata: { name, labels: { [zone]: host } },
      status: { conditions: [{ type: "Ready", status: "True" }] },
    }));
    const volume = (name: string, ...values: string[]) => ({
      metadata: { name },
      spec: {
        claimRef: { namespace: "home", name },
        ...(values.length > 0 && {
          nodeAffinity: {
            required: { nodeSelectorTerms: [{ matchExpressions: [{ key: zone, operator: "In", values }] }] },
          },
        }),
      },
      status: { phase: "Bound" },
    });
    const pods = [
      pod("photos", claim("local")),
      pod("films", claim("nfs")),
      pod("music", claim("replicated")),
      pod("zigbee", { nodeSelector: { [zone]: "pve1" } }),
      pod("debug", {}, ""),
      pod("agent", claim("local"), "DaemonSet"),
      pod("elsewhere", { nodeName: "fortress-worker-2" }, ""),
    ];
    const persistentvolumes = [volume("local", "pve1"), volume("nfs"), volume("replicated", "pve1", "pve2")];
    const { run } = await prepare({ objects: { nodes, pods, persistentvolumes } });
    expect((await planMaintenance(run, "pve1")).outages).toEqual([
      { workload: "StatefulSet home/photos", reason: "its volume local is on fortress-worker-1" },
      { workload: "StatefulSet home/zigbee", reason: "no other node can run it" },
      { workload: "Pod home/debug-0", reason: "it is deleted, and no controller recreates it" },
    ]);
  });
});

describe("stop", () => {
  it("shuts down the control planes last, although the Kubernetes API hangs", async () => {
    const { run } = await prepare();
    const shutdown = vi.spyOn(lab.driver, "shutdown");
    const nodes = await stopCluster(run, clock);
    expect(nodes.map(({ outcome }) => outcome)).toEqual(castle.nodes.map(() => "shut down"));
    const roles = shutdown.mock.calls.map(([vmid]) => castle.nodes.find((node) => node.vmid === vmid)?.role);
    expect(roles).toEqual(["worker", "worker", "controlplane", "controlplane", "controlplane"]);
  });

  it("asks Talos if the hypervisor does not respond", async () => {
    const { run, asked } = await prepare({ hasHypervisor: false });
    const nodes = await stopCluster(run, clock);
    expect(nodes.map(({ outcome }) => outcome)).toEqual(castle.nodes.map(() => "unconfirmed"));
    expect(asked.map((name) => name.split("-")[1])).toEqual(["worker", "worker", "cp", "cp", "cp"]);
  });

  it("ends at the deadline with the machines that are still running", async () => {
    const { run } = await prepare();
    vi.spyOn(lab.driver, "shutdown").mockImplementation(() => delay(2_000));
    const nodes = await stopCluster(
      run,
      (phase) => ({ machines: 60_000, end: 1_000 })[phase as string] ?? 100,
    );
    expect(nodes.map(({ outcome }) => outcome)).toEqual(castle.nodes.map(() => "failed"));
  });

  it("leaves a machine running that has a node's VM ID but not the cluster's tag", async () => {
    lab.editAsRoot(plane2.vmid, { tags: "mine" });
    await stopCluster((await prepare()).run, clock);
    expect(
      [...lab.driver.machines].filter(([, { power }]) => power === "running").map(([vmid]) => vmid),
    ).toEqual([plane2.vmid]);
  });
});
