import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { killCommand } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { testChaos } from "../fixtures/test-chaos.ts";
import { CastleCommand } from "./castle-command.ts";
import { bootsOf, nodesOf, waitForStatus } from "./cluster.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { SeededRandom } from "./seed.ts";
import { testGhosts } from "./seed-ghosts.ts";

const NAME = "t-moves";
const seed = new SeededRandom();
/** Starts and ends of steps that the shorter of the verbs below has at least. */
const MIN_STEP_EVENTS = 14;
const SPEC = "nodes:\n  controlPlanes: { count: 3 } # odd\n  workers:\n    count: 1\n";
/** The next worker's address, on another machine. */
const NEIGHBOUR = ["192.168.1.215/24", "dev", "eth0"];

const moveShape = z.object({
  kind: z.literal("CastleMove"),
  done: z.boolean(),
  allowed: z.boolean(),
  edit: z.array(z.string()),
  machines: z.array(z.object({ name: z.string(), change: z.string() })),
  quorum: z.array(
    z.object({
      before: z.object({ voters: z.int(), healthy: z.int(), tolerance: z.int() }),
      verdict: z.string(),
    }),
  ),
});

function renderPinned(name: string, node: string): object {
  const labels = { app: name };
  const spec = {
    nodeSelector: { "kubernetes.io/hostname": node },
    containers: [{ name, image: "registry.k8s.io/pause:3.10" }],
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}

/** Another number of nodes, and nodes made anew, on one castle; each verb is killed once and run again. */
describe.skipIf(!canRunLab)(`a cluster whose nodes change (CASTLE_TEST_SEED=${seed.value})`, () => {
  let castle: CastleCommand;
  /** castle.yaml, as its author wrote it. */
  let written = "";

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(SPEC);
    written = await text();
    await castle.run("up");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  const text = () => readFile(join(castle.folder, "castle.yaml"), "utf8");

  async function plan(...args: readonly string[]) {
    const { exitCode, stdout } = await castle.try(...args, "--dry-run", "-o", "json");
    expect(exitCode).toBe(3);
    return moveShape.parse(JSON.parse(stdout));
  }

  /** The castle's members, once no system remembers a node that is not in the spec. */
  async function countMembers(): Promise<{ voters: number; nodes: number }> {
    const { etcd, nodes } = await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    const names = nodes.map(({ name }) => name).toSorted();
    const registered = (await castle.kubectl("get", "nodes", "-o", "name")).trim().split("\n");
    expect(registered.map((line) => line.replace("node/", "")).toSorted()).toEqual(names);
    const members = await castle.talosctl("get", "members", "-o", "jsonpath={.metadata.id}");
    expect(members.trim().split("\n").toSorted()).toEqual(names);
    return { voters: etcd.voters.length, nodes: nodes.length };
  }

  /** Killed behind a step that is drawn at random, and run again: it goes on. */
  async function killedOnce(...args: readonly string[]): Promise<void> {
    const { at } = await killCommand(castle, args, seed.next(MIN_STEP_EVENTS));
    expect(at, `${args.join(" ")} ended before its kill`).toBeDefined();
    await castle.run(...args);
  }

  it("plans to remove and then add a dead control plane, with the quorum at each step", async () => {
    await castle.run("lab", "power", "cut", `${NAME}-cp-2`);
    const { allowed, edit, quorum } = await plan("replace", `${NAME}-cp-2`);
    expect({ allowed, edit }).toEqual({ allowed: true, edit: [] });
    expect(quorum.map(({ before, verdict }) => [before.voters, before.healthy, verdict])).toEqual([
      [3, 2, "safe"],
      [2, 2, "safe"],
    ]);
  });

  it("refuses to replace another control plane meanwhile, and changes nothing", async () => {
    const nodes = (await nodesOf(castle)).filter(({ name }) => name !== `${NAME}-cp-2`);
    const boots = await bootsOf(castle, nodes);
    const { exitCode, stdout } = await castle.try("replace", `${NAME}-cp-1`, "--yes", "-o", "json");
    expect(exitCode).toBe(1);
    expect(JSON.parse(stdout)).toMatchObject({ kind: "Error", code: "lifecycle/quorum" });
    expect(await bootsOf(castle, nodes)).toEqual(boots);
  });

  it("replaces the dead control plane despite a kill", async () => {
    await killedOnce("replace", `${NAME}-cp-2`, "--yes");
    expect(await countMembers()).toEqual({ voters: 3, nodes: 4 });
  });

  it("refuses castle up if the spec has another VIP", async () => {
    await castle.spec(`${SPEC}network: { vip: 192.168.1.209 }\n`);
    const { exitCode, stdout } = await castle.try("up", "-o", "json");
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([2, { code: "lifecycle/address-changed" }]);
    await castle.spec(SPEC);
    expect(await text()).toBe(written);
  });

  const neighbour = (change: "add" | "delete") =>
    castle.run("lab", "exec", "--network", `${NAME}-worker-1`, "--", "ip", "address", change, ...NEIGHBOUR);

  it("adds a worker by editing one number in the spec, or skips an address that is in use", async () => {
    const before = await text();
    const { edit, machines } = await plan("scale", "--workers", "2");
    expect(edit).toEqual(["-     count: 1", "+     count: 2"]);
    expect(machines).toMatchObject([{ name: `${NAME}-worker-2`, change: "made" }]);
    await neighbour("add");
    await castle.run("scale", "--workers", "2");
    await neighbour("delete");
    expect(await text()).toBe(before.replace("count: 1", "addresses: [192.168.1.214, 192.168.1.216]"));
    expect(await countMembers()).toEqual({ voters: 3, nodes: 5 });
  });

  it("keeps a node whose pod a budget protects, until the budget is ignored", async () => {
    const node = `${NAME}-worker-2`;
    await castle.kubectl("apply", "-f", await castle.file("db.json", renderPinned("db", node)));
    await castle.kubectl("create", "pdb", "db", "--selector=app=db", "--min-available=1");
    await castle.kubectl("wait", "pdb/db", "--for=jsonpath={.status.currentHealthy}=1", "--timeout=240s");
    const readUid = (object: string) => castle.kubectl("get", object, "-o=jsonpath={.metadata.uid}");
    const [spec, uid] = [await text(), await readUid(`node/${node}`)];
    const expectBlocked = async (reason: string, ...args: readonly string[]) => {
      const { exitCode, stdout } = await castle.try(...args, "--yes", "-o", "json");
      expect([exitCode, JSON.parse(stdout)]).toMatchObject([
        4,
        {
          code: "lifecycle/drain-blocked",
          message: expect.stringContaining(reason),
          hint: expect.stringContaining("--ignore-budgets default/db"),
        },
      ]);
      expect([await text(), await readUid(`node/${node}`)]).toEqual([spec, uid]);
      expect(await castle.kubectl("get", "nodes", "-o=jsonpath={..unschedulable}")).toBe("");
    };
    expect(await plan("replace", node)).toMatchObject({ allowed: false });
    await expectBlocked("cannot be drained", "replace", node);

    // An operator may release its budget, so only the drain shows that this one blocks.
    const owner = {
      apiVersion: "apps/v1",
      kind: "Deployment",
      name: "db",
      uid: await readUid("deployment/db"),
    };
    await castle.kubectl(
      "patch",
      "pdb/db",
      "--type=merge",
      "-p",
      JSON.stringify({ metadata: { ownerReferences: [owner] } }),
    );
    await expectBlocked("still on it", "scale", "--workers", "1", "--timeout", "10");

    // An unfinished scale would refuse this.
    const output = await castle.run("replace", node, "--yes", "--ignore-budgets", "default/db");
    expect(output).toContain("despite PodDisruptionBudget default/db");
    expect(await castle.kubectl("get", "deployment/db", "-o=jsonpath={.status.readyReplicas}")).toBe("1");
    // The Deployment stays, and must not hold up the removal of its only node below.
    await castle.kubectl("delete", "pdb/db");
  });

  it("requires confirmation to remove nodes, and an odd number of control planes", async () => {
    expect((await castle.try("scale", "--workers", "1")).exitCode).toBe(2);
    expect((await castle.try("scale", "--control-planes", "2", "--yes")).exitCode).toBe(2);
  });

  it("scales down to one control plane and one worker despite a kill, and refuses up meanwhile", async () => {
    const down = ["scale", "--control-planes", "1", "--workers", "1", "--yes"];
    const { quorum } = await plan(...down);
    expect(quorum.map(({ verdict }) => verdict)).toEqual(["safe", "safe"]);
    // After the first drain: the ledger has the departure as begun, castle.yaml does not know of it.
    const { at } = await killCommand(castle, down, 2 + seed.next(MIN_STEP_EVENTS - 2));
    expect(at).toBeDefined();
    const { exitCode, stdout } = await castle.try("up", "-o", "json");
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([1, { code: "lifecycle/unfinished" }]);
    await castle.run(...down);
    await castle.kubectl("delete", "deployment/db");
    expect(await text()).toBe(written.replace("count: 3", "count: 1"));
    expect(await countMembers()).toEqual({ voters: 1, nodes: 2 });
  });

  it("refuses to replace the last control plane", async () => {
    const { exitCode, stdout } = await castle.try("replace", `${NAME}-cp-1`, "--yes", "-o", "json");
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([1, { code: "lifecycle/quorum" }]);
  });

  it("scales up to three control planes again, at their earlier addresses", async () => {
    await castle.run("scale", "--control-planes", "3");
    expect(await text()).toBe(written);
    expect(await countMembers()).toEqual({ voters: 3, nodes: 4 });
  });

  testChaos(() => castle, seed, 5);

  it("has its original node counts after the random operations", async () => {
    await castle.run("scale", "--control-planes", "3", "--workers", "1", "--yes");
    expect(await countMembers()).toEqual({ voters: 3, nodes: 4 });
  });

  testGhosts(() => castle);
});
