import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { inspectCastle } from "../../src/cluster/change/change-castle.ts";
import { versions } from "../../src/support/versions.ts";
import { killBeforeRestart } from "../fixtures/kill-before-restart.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { bootsOf, nodesOf, systemsOf } from "./cluster.ts";
import { loadContext, nextPatch, prepareNextPatch } from "./next-patch.ts";
import { stopAfterFailure } from "./one-castle.ts";

const NODE = "t-slots-cp-1";
const PLAIN = "nodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }\n";
const WITH_AGENT = `${PLAIN}talos: { extensions: [siderolabs/qemu-guest-agent] }\n`;

let castle: CastleCommand;

/** One pod with a budget that allows no eviction, like those of Longhorn and CloudNativePG. */
async function deployGuarded(name: string, labels: object = { app: name }): Promise<void> {
  const selector = { matchLabels: labels };
  const spec = {
    containers: [{ name, image: "registry.k8s.io/pause:3.10" }],
    tolerations: [{ key: "node-role.kubernetes.io/control-plane", operator: "Exists" }],
  };
  const items = [
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      spec: { selector, template: { metadata: { labels }, spec } },
    },
    { apiVersion: "policy/v1", kind: "PodDisruptionBudget", spec: { selector, minAvailable: 1 } },
  ].map((item) => ({ ...item, metadata: { name } }));
  await castle.kubectl(
    "apply",
    "-f",
    await castle.file("app.json", { apiVersion: "v1", kind: "List", items }),
  );
  await castle.kubectl("wait", `pdb/${name}`, "--for=jsonpath={.status.currentHealthy}=1", "--timeout=240s");
}

/** What Longhorn's manager does: it deletes the budget once the node is cordoned and the other workloads have left. */
async function releaseOnCordon(name: string): Promise<void> {
  await castle.kubectl("wait", `node/${NODE}`, "--for=jsonpath={.spec.unschedulable}=true", "--timeout=300s");
  const listPods = () => castle.kubectl("get", "pods", "-A", `--field-selector=spec.nodeName=${NODE}`);
  await expect.poll(listPods, EVENTUALLY).not.toContain("coredns");
  expect(await listPods()).toContain(name);
  await castle.kubectl("delete", `pdb/${name}`);
}

async function removeAgentDevice(): Promise<void> {
  await castle.run("lab", "power", "off", NODE);
  const off = { askGuest: () => Promise.resolve(), timeout: 0 };
  await inspectCastle(await loadContext(castle), {}, async (run) => {
    if (run === undefined) throw new Error("the lab is not up");
    const { manager } = await run.infrastructure.provider();
    for (const node of run.castle.nodes) await manager?.restart(run, node, { ...off, guestAgent: false });
  });
}

const readCordon = () => castle.kubectl("get", `node/${NODE}`, "-o=jsonpath={.spec.unschedulable}");
const readSystem = async () => (await systemsOf(castle)).join();
const readBoots = async () => bootsOf(castle, await nodesOf(castle));
const readPlan = async () => (await castle.try("upgrade", "--dry-run", "--no-verify")).stdout;
const askNode = async (...args: string[]) =>
  castle.talosctl("-n", (await nodesOf(castle))[0]?.address ?? "", ...args);

describe.skipIf(!canRunLab)("the upgrade of one node", () => {
  let patch: Awaited<ReturnType<typeof prepareNextPatch>>;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-slots");
    await castle.spec(PLAIN);
    await castle.run("up", "--install-tools");
    patch = await prepareNextPatch(castle);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("names a budget that is never released, and uncordons the node without a restart", async () => {
    await deployGuarded("db-primary");
    await castle.spec(WITH_AGENT);
    const boots = await readBoots();
    const { exitCode, stderr } = await castle.try("upgrade", "--no-verify", "--timeout=20");
    expect(stderr).toContain("PodDisruptionBudget default/db-primary allows no eviction");
    expect(stderr).toContain("--ignore-budgets default/db-primary");
    expect([exitCode, await readCordon(), await readBoots()]).toEqual([4, "", boots]);
  });

  it("overrides that budget on request, and adds the guest agent after its device", async () => {
    expect(await readPlan()).toContain(`${NODE} first gets the guest agent device`);
    const output = await castle.run(
      "upgrade",
      "--pinned",
      "--no-verify",
      "--ignore-budgets=default/db-primary",
    );
    expect(output).toContain("despite PodDisruptionBudget default/db-primary");
    expect(await askNode("services")).toMatch(/ext-qemu-guest-agent\s+Running/);
    await castle.kubectl("delete", "pdb/db-primary", "deployment/db-primary");
  });

  it("names the service that waits for a missing device, and still removes the guest agent", async () => {
    await removeAgentDevice();
    await castle.spec(PLAIN);
    await expect
      .poll(async () => (await castle.try("health")).stdout, EVENTUALLY)
      .toMatch(/booting and waiting for service ext-qemu-guest-agent .*virtio-ports/);
    await expect.poll(readPlan, EVENTUALLY).toContain(`The guest agent device is removed from ${NODE}`);
    await castle.run("upgrade", "--no-verify");
    expect(await askNode("services")).not.toContain("qemu-guest-agent");
    expect(await askNode("list", "/dev")).not.toContain("virtio-ports");
  });

  it("waits for a budget that is released on cordon, and gets as far as the installation", async () => {
    await deployGuarded("instance-manager", { "longhorn.io/component": "instance-manager" });
    await Promise.all([
      expect(patch.upgrade({ talos: nextPatch.talos }, killBeforeRestart)).rejects.toThrow("killed"),
      releaseOnCordon("instance-manager"),
    ]);
    expect(await readCordon()).toBe("true");
  });

  it("resumes after that installation, and can still be undone", async () => {
    await patch.upgrade({ talos: nextPatch.talos });
    await expect.poll(readSystem, EVENTUALLY).toContain(nextPatch.talos);
    await patch.undo();
    await expect.poll(readSystem, EVENTUALLY).toContain(versions.talos);
    expect(await readCordon()).toBe("");
  });
});
