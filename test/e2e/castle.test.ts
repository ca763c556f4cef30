import { readFile, readdir, rm } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { findLabLeftovers } from "../../src/lab/machine/lab-leftovers.ts";
import { poll } from "../../src/support/poll.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { versions } from "../../src/versions.ts";
import { COMMAND_INTERVAL_MS, CastleCommand, raisedShape } from "./castle-command.ts";
import {
  type Node,
  bootsOf,
  etcdctl,
  labelsOf,
  nodesOf,
  resolveInCluster,
  systemsOf,
  waitForStatus,
} from "./cluster.ts";
import { stopKubelet } from "./ended-kubelet.ts";
import { cutHolder } from "./failover.ts";
import { restartHost } from "./host-restart.ts";
import { killUp } from "./killed-up.ts";
import { findExposedFiles, containsSecret, secretsOf } from "./secrets.ts";
import { nextPatch, upgradeToNextPatch } from "./next-patch.ts";
import { SeededRandom } from "./seed.ts";
import { HostMonitor } from "./witness.ts";
import { stopAfterFailure } from "./one-castle.ts";

const API_DONE = /^✓ Kubernetes API/;
const ONE_WORKER = "nodes: { workers: { count: 1 } }\n";
const seed = new SeededRandom(process.env["CASTLE_TEST_SEED"]);

const withVersions = ({ talos, kubernetes }: typeof nextPatch) =>
  `${ONE_WORKER}talos: { version: ${talos} }\nkubernetes: { version: ${kubernetes} }\n`;

/** One castle of five real nodes, as a user raises it, in the order of a castle's life. */
describe.skipIf(!canRunLab)("a castle in the lab", () => {
  let castle: CastleCommand;
  let monitor: HostMonitor;
  let nodes: readonly Node[];
  const addresses = (role: Node["role"]) =>
    nodes.flatMap((node) => (node.role === role ? [node.address] : [])).join(",");
  const leftovers = () => findLabLeftovers({ labs: { prefix: "t-e2e" }, states: castle.labs.states });
  const own = new Set(Object.values(networkInterfaces()).flatMap((cards) => cards?.map((c) => c.address)));

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-e2e");
    await castle.spec("");
    nodes = await nodesOf(castle);
    monitor = new HostMonitor();
  });

  afterAll(async () => {
    await monitor.stop();
    await castle.remove();
  });

  stopAfterFailure();

  it("rises from its file", async () => {
    const raised = await castle.ask(raisedShape, "up", "--install-tools");
    expect(raised).toMatchObject({ castle: "t-e2e", vip: "192.168.1.210" });
    expect(raised.nodes).toEqual(nodes.map(({ name }) => name));
    expect(raised.nodes).toHaveLength(5);
  });

  it("is healthy to the real talosctl", async () => {
    await castle.talosctl(
      "health",
      "--control-plane-nodes",
      addresses("controlplane"),
      "--worker-nodes",
      addresses("worker"),
    );
    const members = await castle.talosctl("get", "members");
    for (const { name } of nodes) expect(members).toContain(name);
  });

  it("has three voters to the real etcdctl", async () => {
    const controlPlanes = nodes.filter(({ role }) => role === "controlplane");
    const { health, members } = await etcdctl(castle, controlPlanes);
    expect(health.map((endpoint) => endpoint.health)).toEqual([true, true, true]);
    expect(members.map(({ name }) => name).sort()).toEqual(controlPlanes.map(({ name }) => name));
    expect(members.filter(({ isLearner }) => isLearner === true)).toEqual([]);
  });

  it("has five Ready nodes to the real kubectl", async () => {
    const lines = (await castle.kubectl("get", "nodes", "--no-headers")).trim().split("\n");
    expect(lines.map((line) => line.split(/\s+/).slice(0, 2))).toEqual(
      nodes.map(({ name }) => [name, "Ready"]),
    );
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
  });

  it("runs pods, and their network carries", async () => {
    const image = `registry.k8s.io/kube-proxy:${versions.kubernetes}`;
    await castle.kubectl(
      "run",
      "visitor",
      `--image=${image}`,
      "--restart=Never",
      "--command",
      "--",
      "sh",
      "-c",
      "echo alive",
    );
    await castle.kubectl("wait", "pod/visitor", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=120s");
    expect(await castle.kubectl("logs", "visitor")).toBe("alive");
    const dns = ["-n", "kube-system", "deployment/coredns"];
    await castle.kubectl("wait", ...dns, "--for=condition=Available", "--timeout=120s");
    const worker = nodes.find(({ role }) => role === "worker");
    if (worker === undefined) throw new Error("no worker");
    expect(await resolveInCluster(castle, worker, "kubernetes.default.svc.cluster.local")).toBe("10.96.0.1");
  });

  it("changes nothing when it is raised again", async () => {
    const boots = await bootsOf(castle, nodes);
    await castle.run("up");
    expect(await bootsOf(castle, nodes)).toEqual(boots);
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

  it("takes its machines back when .castle is lost", async () => {
    const boots = await bootsOf(castle, nodes);
    await rm(join(castle.folder, ".castle"), { recursive: true });
    await castle.run("up");
    expect(await bootsOf(castle, nodes)).toEqual(boots);
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

  it("follows its file without a restart", async () => {
    const boots = await bootsOf(castle, nodes);
    await castle.spec(
      "nodes: { workers: { disk: 12GiB } }\ntalos: { patches: [{ machine: { nodeLabels: { castle.test/wing: north } } }] }\n",
    );
    expect((await castle.try("plan")).exitCode).toBe(3);
    await castle.run("up");
    expect((await castle.try("plan")).exitCode).toBe(0);
    expect(await bootsOf(castle, nodes)).toEqual(boots);
    await poll(
      async () =>
        (await labelsOf(castle, "castle.test/wing")).every((value) => value === "north") ? true : undefined,
      {
        interval: COMMAND_INTERVAL_MS,
        timeout: 60_000,
        onTimeout: () => new Error("not all nodes have the new label"),
      },
    );
  });

  it.each(["first", "second"])(
    "answers on the LAN within 5 s of the other control planes when the VIP's %s holder loses its power, and takes it back",
    async () => {
      const { holder, summary, alone } = await cutHolder(castle, 12_000);
      expect(summary.answers.length).toBeGreaterThan(100);
      expect(summary.lost).toBeGreaterThan(0);
      expect(alone).toBeLessThanOrEqual(5_000);
      await waitForStatus(
        castle,
        ({ nodes: all, vip }) =>
          all.find(({ name }) => name === holder)?.machine === "stopped" &&
          vip.holder !== undefined &&
          vip.holder !== holder,
        `without ${holder}, whose VIP another holds`,
      );
      expect((await castle.try("kubectl", "--", "get", "--raw", "/readyz")).exitCode).toBe(0);
      await castle.run("lab", "power", "on", holder);
      await waitForStatus(castle, ({ healthy }) => healthy, "healthy with its lost node back");
    },
  );

  it("knows a kubelet whose restart lost its caller, and starts it", async () => {
    const [, node] = nodes;
    if (node === undefined) throw new Error("it has five nodes");
    await stopKubelet(castle, node);
    await waitForStatus(castle, ({ healthy }) => !healthy, `not healthy without the kubelet of ${node.name}`);
    const { exitCode, stdout } = await castle.try("doctor", "-o", "json");
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([
      3,
      {
        diagnoses: expect.arrayContaining([
          expect.objectContaining({ disease: "kubelet-ended", object: node.name }),
        ]),
      },
    ]);
    await castle.run("up");
    await waitForStatus(castle, ({ healthy }) => healthy, `healthy with the kubelet of ${node.name}`);
  });

  it("comes back after a restart of the host", async () => {
    await restartHost(castle.labs);
    expect((await leftovers()).filter(({ kind }) => kind !== "state" && kind !== "cgroup")).toEqual([]);
    await castle.run("lab", "up");
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy after a restart of the host");
    expect(await labelsOf(castle, "castle.test/wing")).toEqual(nodes.map(() => "north"));
  });

  it("keeps its secrets", async () => {
    const secrets = await secretsOf(castle);
    // Five configurations, two credentials, a token, an identity: fewer means that this test looks at nothing.
    expect(secrets.length).toBeGreaterThan(12);
    const journals = join(castle.home, "journal");
    const texts = await Promise.all(
      (await readdir(journals)).map(async (name) => readFile(join(journals, name), "utf8")),
    );
    expect(texts.filter((text) => containsSecret(text, secrets))).toEqual([]);
    expect(castle.outputs.filter((output) => containsSecret(output, secrets))).toEqual([]);
    expect([...monitor.commandLines].filter((line) => containsSecret(line, secrets))).toEqual([]);
    expect(containsSecret(await readFile(castle.labs.log, "utf8"), secrets)).toBe(false);
    expect(await findExposedFiles(castle.folder, secrets)).toEqual([]);
  });

  it("goes and leaves nothing", async () => {
    await castle.run("down", "--yes");
    expect(await leftovers()).toEqual([]);
  });

  it(`rises although up is killed three times (CASTLE_TEST_SEED=${seed.value})`, async () => {
    const early = { after: /^… Machines on/, delay: seed.next(2500) };
    const bootstrapped = { after: /^✓ etcd bootstrap/, delay: seed.next(3000) };
    const late = { after: API_DONE, delay: seed.next(2000) };
    await castle.spec(ONE_WORKER);
    expect(await killUp(castle, early)).toMatchObject({ killed: true });
    const second = await killUp(castle, bootstrapped);
    expect(second.killed).toBe(true);
    expect(second.lines.filter((line) => API_DONE.test(line))).toEqual([]);
    expect(await killUp(castle, late)).toMatchObject({ killed: true });
    await castle.run("up");
    const status = await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(status.nodes).toHaveLength(4);
    expect(status.etcd.voters).toHaveLength(3);
  });

  it("gets the next patch releases of Talos and Kubernetes, node by node", async () => {
    await upgradeToNextPatch(castle);
    const { talos, kubernetes } = nextPatch;
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(await systemsOf(castle)).toEqual(Array(4).fill(`Talos (${talos}), ${kubernetes}`));
    expect(await readFile(join(castle.folder, "castle.yaml"), "utf8")).toContain(withVersions(nextPatch));
    // No lab can be built from these, and a file without versions means those that the castle has.
    await castle.spec(withVersions(versions));
  });

  it("leaves nothing once more, and the root namespace never had a lab's address", async () => {
    await castle.run("down", "--yes");
    expect(await leftovers()).toEqual([]);
    expect([...monitor.addresses].filter((address) => !own.has(address))).toEqual([]);
  });
});
