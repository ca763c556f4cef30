import { beforeAll, describe, expect, it } from "vitest";
import { killCommand } from "../../fixtures/kill-command.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { SeededRandom } from "../../e2e/seed.ts";
import { useCluster } from "../scenario.ts";
import { bare, countMembers, MIN_STEP_EVENTS, NAME, plan, SPEC } from "./cluster.ts";

const seed = new SeededRandom();
/** The next worker's address, on another machine. */
const NEIGHBOUR = ["192.168.1.215/24", "dev", "eth0"];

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

describe.skipIf(!canRunLab)(`castle scale (CASTLE_TEST_SEED=${seed.value})`, () => {
  const castle = useCluster(bare);
  /** castle.yaml, as its author wrote it. */
  let written = "";

  const neighbour = (change: "add" | "delete") =>
    castle.run("lab", "exec", "--network", `${NAME}-worker-1`, "--", "ip", "address", change, ...NEIGHBOUR);

  beforeAll(async () => {
    written = await castle.readSpec();
  });

  it("refuses castle up if the spec has another VIP", async () => {
    await castle.spec(`${SPEC}network: { vip: 192.168.1.209 }\n`);
    const { exitCode, stdout } = await castle.try("up", "-o", "json");
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([2, { code: "lifecycle/address-changed" }]);
    await castle.spec(SPEC);
    expect(await castle.readSpec()).toBe(written);
  });

  it("adds a worker by editing one number in the spec, or skips an address that is in use", async () => {
    const before = await castle.readSpec();
    const { edit, machines } = await plan(castle, "scale", "--workers", "2");
    expect(edit).toEqual(["-     count: 1", "+     count: 2"]);
    expect(machines).toMatchObject([{ name: `${NAME}-worker-2`, change: "made" }]);
    await neighbour("add");
    await castle.run("scale", "--workers", "2");
    await neighbour("delete");
    expect(await castle.readSpec()).toBe(
      before.replace("count: 1", "addresses: [192.168.1.214, 192.168.1.216]"),
    );
    expect(await countMembers(castle)).toEqual({ voters: 3, nodes: 5 });
  });

  it("keeps a node whose pod a budget protects, until the budget is ignored", async () => {
    const node = `${NAME}-worker-2`;
    await castle.kubectl("apply", "-f", await castle.file("db.json", renderPinned("db", node)));
    await castle.kubectl("create", "pdb", "db", "--selector=app=db", "--min-available=1");
    await castle.kubectl("wait", "pdb/db", "--for=jsonpath={.status.currentHealthy}=1", "--timeout=240s");
    const readUid = (object: string) => castle.kubectl("get", object, "-o=jsonpath={.metadata.uid}");
    const [spec, uid] = [await castle.readSpec(), await readUid(`node/${node}`)];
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
      expect([await castle.readSpec(), await readUid(`node/${node}`)]).toEqual([spec, uid]);
      expect(await castle.kubectl("get", "nodes", "-o=jsonpath={..unschedulable}")).toBe("");
    };
    expect(await plan(castle, "replace", node)).toMatchObject({ allowed: false });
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
    const { quorum } = await plan(castle, ...down);
    expect(quorum.map(({ verdict }) => verdict)).toEqual(["safe", "safe"]);
    // After the first drain: the ledger has the departure as begun, castle.yaml does not know of it.
    const { at } = await killCommand(castle, down, 2 + seed.next(MIN_STEP_EVENTS - 2));
    expect(at).toBeDefined();
    const { exitCode, stdout } = await castle.try("up", "-o", "json");
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([1, { code: "lifecycle/unfinished" }]);
    await castle.run(...down);
    await castle.kubectl("delete", "deployment/db");
    expect(await castle.readSpec()).toBe(written.replace("count: 3", "count: 1"));
    expect(await countMembers(castle)).toEqual({ voters: 1, nodes: 2 });
  });

  it("refuses to replace the last control plane", async () => {
    const { exitCode, stdout } = await castle.try("replace", `${NAME}-cp-1`, "--yes", "-o", "json");
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([1, { code: "lifecycle/quorum" }]);
  });

  it("scales up to three control planes again, at their earlier addresses", async () => {
    await castle.run("scale", "--control-planes", "3");
    expect(await castle.readSpec()).toBe(written);
    expect(await countMembers(castle)).toEqual({ voters: 3, nodes: 4 });
  });
});
