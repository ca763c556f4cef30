import { rm } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { poll } from "../../../src/support/poll.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { EVENTUALLY } from "../../e2e/castle-command.ts";
import { type Node, bootsOf, labelsOf, nodesOf, waitForStatus } from "../../e2e/cluster.ts";
import { stopKubelet } from "../../e2e/ended-kubelet.ts";
import { killUp } from "../../e2e/killed-up.ts";
import { SeededRandom } from "../../e2e/seed.ts";
import { testNoLeaks } from "../../e2e/test-teardown.ts";
import { useCluster } from "../scenario.ts";
import { bare, SPEC } from "./cluster.ts";

const API_DONE = /^✓ Kubernetes API/;
const seed = new SeededRandom();

describe.skipIf(!canRunLab)("a cluster without the platform", () => {
  const castle = useCluster(bare, { createsCluster: true });
  let nodes: readonly Node[];

  beforeAll(async () => {
    await castle.spec(SPEC);
    nodes = await nodesOf(castle);
  });

  it(`is created although up is killed three times (CASTLE_TEST_SEED=${seed.value})`, async () => {
    const early = { after: /^… Machines on/, delay: seed.next(2500) };
    const bootstrapped = { after: /^✓ etcd bootstrap/, delay: seed.next(3000) };
    const late = { after: API_DONE, delay: seed.next(2000) };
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

  it("is unchanged by a second castle up", async () => {
    const boots = await bootsOf(castle, nodes);
    await castle.run("up");
    expect(await bootsOf(castle, nodes)).toEqual(boots);
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

  it("adopts its machines when .castle is lost", async () => {
    const boots = await bootsOf(castle, nodes);
    await rm(join(castle.folder, ".castle"), { recursive: true });
    await castle.run("up");
    expect(await bootsOf(castle, nodes)).toEqual(boots);
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

  it("applies an edited spec without a restart", async () => {
    const boots = await bootsOf(castle, nodes);
    await castle.spec(
      `${SPEC}talos: { patches: [{ machine: { nodeLabels: { castle.test/wing: north } } }] }\n`,
    );
    expect((await castle.try("plan")).exitCode).toBe(3);
    await castle.run("up");
    expect((await castle.try("plan")).exitCode).toBe(0);
    expect(await bootsOf(castle, nodes)).toEqual(boots);
    await poll(
      async () =>
        (await labelsOf(castle, "castle.test/wing")).every((value) => value === "north") ? true : undefined,
      {
        ...EVENTUALLY,
        onTimeout: () => new Error("not all nodes have the new label"),
      },
    );
    await castle.spec(SPEC);
    await castle.run("up");
  });

  it("reports a kubelet that an interrupted restart left stopped, and starts it", async () => {
    const [, node] = nodes;
    if (node === undefined) throw new Error("it has no second node");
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

  testNoLeaks(() => castle);
});
