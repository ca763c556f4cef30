import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { poll } from "../../src/support/poll.ts";
import { COMMAND_INTERVAL_MS, EVENTUALLY, type CastleCommand, type CommandResult } from "./castle-command.ts";
import { type Node, nodesOf } from "./cluster.ts";
import { GhostInjector } from "./ghost-injector.ts";
import {
  curedShape,
  factsOf,
  type Ghosts,
  queryGhosts,
  waitForGhosts,
  isThreeHealthy,
  waitForThreeHealthy,
  ghostNames,
} from "./ghosts.ts";

/** The ghosts that the first tests make, and no others, with all votes counted. */
function isAllThree(look: Ghosts): boolean {
  const classes = ghostNames(look).map((ghost) => ghost.slice(0, 2));
  return isThreeHealthy(look) && classes.toSorted().join() === "G3,G4,G7";
}

/**
 * Ghosts made on real nodes, named and cured; docs/reference/ghosts.md has the classes.
 * @param getCastle a running castle with three control planes, healthy
 */
export function testGhosts(getCastle: () => CastleCommand): void {
  describe("ghosts", () => {
    let castle: CastleCommand;
    let nodes: readonly Node[];
    let injector: GhostInjector;
    const node = (index: number) => injector.node(index);

    beforeAll(async () => {
      castle = getCastle();
      nodes = (await nodesOf(castle)).filter(({ role }) => role === "controlplane");
      injector = new GhostInjector(castle, nodes);
    });

    const cure = () => castle.ask(curedShape, "ghosts", "--cure", "--yes");
    const listIds = async () => (await injector.members()).map(({ id }) => id).toSorted();
    const allThree = () => waitForGhosts(castle, isAllThree, "haunted by G3, G4 and G7");

    it("finds no ghosts in a healthy cluster", async () => {
      // A late node is no ghost.
      expect(ghostNames(await queryGhosts(castle))).toEqual([]);
      const found = await waitForThreeHealthy(castle, "before anything is done to it");
      expect(found).toMatchObject({ exitCode: 0, ghosts: [], quorum: { state: "holds" } });
      expect(found.quorum.standing).toEqual(expect.objectContaining({ voters: 3, healthy: 3, tolerance: 1 }));
    });

    it("G3, G4 and G7: reports all three at once, with the effect of a cure on quorum", async () => {
      await injector.lingeringNode("old-worker");
      // In this order: a voter that never started keeps etcd from adding any member.
      await injector.addMember("192.168.1.251", { learner: true });
      await injector.addMember("192.168.1.250", { learner: false });
      const found = await allThree();
      expect(found.exitCode).toBe(3);
      const stranger = found.ghosts.find((ghost) => ghost.class === "G3");
      expect(stranger?.quorum[0]).toMatchObject({
        verdict: "safe",
        before: { voters: 4, healthy: 3, tolerance: 0 },
        after: { voters: 3, healthy: 3, tolerance: 1 },
      });
    });

    it("shows what a cure would do, and does nothing without confirmation", async () => {
      let planned: CommandResult | undefined;
      await poll(
        async () => {
          planned = await castle.try("ghosts", "--cure", "--dry-run");
          return (
            /remove \w{16}: 4 voters, 3 healthy.* → 3 voters, 3 healthy/.test(planned.stdout) || undefined
          );
        },
        {
          interval: COMMAND_INTERVAL_MS,
          timeout: 120_000,
          onTimeout: () => new Error(`no such plan: ${planned?.stdout}`),
        },
      );
      expect(planned?.exitCode).toBe(3);
      expect((await castle.try("ghosts", "--cure")).exitCode).toBe(2);
      expect(await injector.members()).toHaveLength(5);
    });

    it("cures the ghosts, and finds nothing to do the second time", async () => {
      await allThree();
      const { cured, left, waiting } = await cure();
      expect(cured.map(({ class: name }) => name).toSorted()).toEqual(["G3", "G4", "G7"]);
      expect([...left, ...waiting]).toEqual([]);
      expect((await injector.members()).map(({ name }) => name).toSorted()).toEqual(
        nodes.map(({ name }) => name),
      );
      expect(await castle.kubectl("get", "nodes", "-o", "name")).not.toContain("old-worker");
      expect(await cure()).toMatchObject({ cured: [], left: [], waiting: [] });
    });

    it("G2: reports a member at a joining node's address with its evidence, and cures it", async () => {
      await injector.otherName(node(1), "new-cp-2");
      const facts = [
        `name ${node(1).name}, peer ${node(1).address}`,
        "whose hostname is new-cp-2",
        "etcd is Preparing",
      ];
      const isSeeds = (look: Ghosts) =>
        ghostNames(look).join() === `G2 ${node(1).name}` &&
        facts.every((fact) => factsOf(look).includes(fact));
      await waitForGhosts(castle, isSeeds, `haunted by the seed's ghost alone, for ${facts.join("; ")}`);
      expect((await cure()).cured).toMatchObject([{ class: "G2", subject: node(1).name }]);
      expect((await injector.members()).map(({ name }) => name)).toContain("new-cp-2");
      expect(ghostNames(await waitForThreeHealthy(castle, "after the cure of G2"))).toEqual([]);
    });

    it("G5: reports a node that has a removed member's data, and rejoins it", async () => {
      await injector.removedData(node(2));
      const wanted = `G5 ${node(2).name}`;
      await waitForGhosts(castle, (look) => ghostNames(look).join() === wanted, `haunted by ${wanted} alone`);
      expect((await cure()).cured).toMatchObject([{ class: "G5", subject: node(2).name }]);
      const { quorum, ghosts: left } = await waitForThreeHealthy(castle, "after the cure of G5");
      expect(quorum.standing).toMatchObject({ voters: 3, healthy: 3 });
      expect(left).toEqual([]);
    });

    it("keeps a journal of what it did", async () => {
      const journals = (await readdir(join(castle.home, "journal"))).filter((name) =>
        name.includes("-ghosts-"),
      );
      const text = await Promise.all(
        journals.map((name) => readFile(join(castle.home, "journal", name), "utf8")),
      );
      expect(text.join("")).toMatch(/"type":"finished","id":"remove-[0-9a-f]{16}"/);
      expect(text.join("")).toContain(`"id":"rejoin-${node(2).name}"`);
    });

    it("without quorum, lists the recovery commands and refuses to cure", async () => {
      for (const one of [node(1), node(2)]) await castle.run("lab", "power", "cut", one.name);
      const found = await waitForGhosts(castle, ({ quorum }) => quorum.state === "lost", "without quorum");
      expect(found.exitCode).toBe(3);
      // Behind castle down, where a busy machine's node did not answer in time.
      const commands = found.waysOut.map(({ command }) => command.split(" && ").at(-1));
      expect(commands).toEqual(["castle start", "castle rebuild"]);
      const refused = await castle.try("ghosts", "--cure", "--yes");
      expect(refused.exitCode).toBe(1);
      expect(refused.stderr).toContain("lifecycle/quorum");
      expect(refused.stderr).toContain("castle rebuild");
    });

    it("regains the quorum with the first of those commands", async () => {
      // The node of G2 still has its other name.
      const { stderr } = await castle.try("start");
      expect(stderr).toContain(`${node(1).name} is running, but under the name new-cp-2`);
      await waitForGhosts(castle, ({ quorum }) => quorum.state === "holds", "with quorum");
    });

    it("gives that node its name back by following the hints, without a new member", async () => {
      const ids = await listIds();
      expect((await castle.try("up")).stderr).toContain(`castle reboot ${node(1).name}`);
      await castle.run("reboot", node(1).name, "--yes");
      await castle.run("up");
      const cureAndList = () => cure().then(() => castle.kubectl("get", "nodes", "-o", "name"));
      await expect.poll(cureAndList, EVENTUALLY).not.toContain("new-cp-2");
      await expect.poll(() => castle.run("health"), EVENTUALLY).toContain("is healthy");
      expect(await listIds()).toEqual(ids);
    });
  });
}
