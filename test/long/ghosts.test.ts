import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CastleCommand } from "../e2e/castle-command.ts";
import { nodesOf, waitForStatus } from "../e2e/cluster.ts";
import { GhostInjector } from "../e2e/ghost-injector.ts";
import { curedShape, waitForGhosts, waitForGhost, waitForThreeHealthy, ghostNames } from "../e2e/ghosts.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { canRunLab } from "../fixtures/parts.ts";

const SPEC = "nodes: { controlPlanes: { count: 3 }, workers: { count: 1 } }\n";

/** Every class that can be made on real nodes, made, named and cured. */
describe.skipIf(!canRunLab)("each class of ghost", () => {
  let castle: CastleCommand;
  let injector: GhostInjector;
  const node = (index: number) => injector.node(index);

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-haunt");
    await castle.spec(SPEC);
    injector = new GhostInjector(castle, await nodesOf(castle));
    await castle.run("up", "--install-tools");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  const healthy = () => waitForStatus(castle, (found) => found.healthy, "healthy");

  /** @returns what was cured, where nothing is left and three control planes vote again */
  async function cure(): Promise<readonly string[]> {
    const { cured, left, waiting, milliseconds } = await castle.ask(curedShape, "ghosts", "--cure", "--yes");
    if (left.length + waiting.length > 0) throw new Error(`not whole: ${JSON.stringify({ left, waiting })}`);
    await waitForThreeHealthy(castle, "after the cure");
    const names = cured.map(({ class: name, subject }) => `${name} ${subject}`);
    console.log(`${names.join(", ")}: verdict ${milliseconds.verdict} ms, cure ${milliseconds.cure} ms`);
    return names;
  }

  it("G1: a wiped node rejoins under its old name after Talos removes the old member", async () => {
    await injector.sameName(node(1));
    await castle.run("ghosts", "--cure", "--yes");
    await injector.votes(node(1).name);
    expect(ghostNames(await waitForThreeHealthy(castle, "after Talos' own cure"))).toEqual([]);
  });

  it("G2: a former member at the same address is removed", async () => {
    await injector.samePeer(node(1), "old-cp-2");
    await waitForGhost(castle, "G2");
    expect(await cure()).toContain("G2 old-cp-2");
    await injector.votes(node(1).name);
  });

  it("G2: a machine joins under another name, and castle replace restores its own name", async () => {
    await injector.otherName(node(1), "new-cp-2");
    await waitForGhost(castle, "G2");
    expect(await cure()).toContain(`G2 ${node(1).name}`);
    await castle.run("replace", node(1).name, "--yes");
    await injector.votes(node(1).name);
    await waitForGhost(castle, "G7");
    expect(await cure()).toContain("G7 new-cp-2");
    await healthy();
  });

  it("G4: a learner that never started and blocks a node is removed", async () => {
    await injector.emptyDisk(node(1));
    await injector.removeMember(node(1).name);
    // A learner at the node's own address would be no ghost: Talos starts as that member.
    await injector.addMember("192.168.1.251", { learner: true });
    await injector.giveOwnConfig(node(1));
    await waitForGhost(castle, "G4");
    expect(await cure()).toContainEqual(expect.stringMatching(/^G4 [0-9a-f]+$/));
    await injector.votes(node(1).name);
  });

  it("G5: a node that has rejoined and then gets its old disk back is cured", async () => {
    const disk = await injector.keepDisk(node(2));
    await injector.removeMember(node(2).name);
    await injector.sameName(node(2));
    await injector.votes(node(2).name);
    await injector.restoreDisk(node(2), disk);
    await waitForGhost(castle, "G5");
    expect(await cure()).toContain(`G5 ${node(2).name}`);
  });

  it("G8: another cluster's disk is cured in a control plane and in a worker", async () => {
    for (const one of [node(1), node(3)]) {
      await injector.foreignDisk(one);
      await waitForGhost(castle, "G8");
      expect(await cure()).toContain(`G8 ${one.name}`);
      await healthy();
    }
  });

  it("G8: two machines with another cluster's disks are cured in one run", async () => {
    for (const one of [node(1), node(3)]) await injector.foreignDisk(one);
    await waitForGhosts(castle, (look) => ghostNames(look).length === 2, "haunted by two");
    const cured = await cure();
    for (const one of [node(1), node(3)]) expect(cured).toContain(`G8 ${one.name}`);
    await healthy();
  });

  it("G8 and G5: both are cured in one run", async () => {
    await injector.foreignDisk(node(3));
    await waitForGhost(castle, "G8");
    await injector.removedData(node(2));
    await waitForGhosts(castle, (look) => ghostNames(look).length === 2, "haunted by two");
    expect((await cure()).toSorted()).toEqual([`G5 ${node(2).name}`, `G8 ${node(3).name}`]);
    await healthy();
  });

  it("G3: replacing a worker is refused while an unknown voter would keep it from rejoining", async () => {
    await injector.addMember("192.168.1.250", { learner: false });
    const { exitCode, stdout } = await castle.try("replace", node(3).name, "--yes", "-o", "json");
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([1, { code: "lifecycle/foreign-node" }]);
    await waitForGhost(castle, "G3");
    await cure();
    await healthy();
  });

  it("G3 and G7: the remains of nodes that are no longer in castle.yaml are removed", async () => {
    await castle.run("lab", "power", "cut", node(3).name);
    await castle.spec("nodes: { controlPlanes: { count: 3 }, workers: { count: 0 } }\n");
    await injector.addMember("192.168.1.250", { learner: false });
    await waitForGhost(castle, "G7");
    await waitForGhost(castle, "G3");
    expect(await cure()).toContain(`G7 ${node(3).name}`);
    expect(await castle.kubectl("get", "nodes", "-o", "name")).not.toContain(node(3).name);
    await castle.spec(SPEC);
  });
});
