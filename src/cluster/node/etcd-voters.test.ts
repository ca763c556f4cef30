import { expect, test } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { HealthyNodes } from "../../../test/fixtures/talos/healthy-nodes.ts";
import { assertVotersKnown } from "./etcd-voters.ts";

const createCastle = fakeCastles();

test("a voter that is not in castle.yaml is reported before a node is removed, not after", async () => {
  const nodes = new HealthyNodes(fortress, "fortress-cp-1", "");
  const known = await createCastle((node) => nodes.answersOf(node));
  await expect(assertVotersKnown(known.run, known.clients, [])).resolves.toBeUndefined();
  const fewer = { nodes: fortress.nodes.filter(({ name }) => name !== "fortress-cp-3") };
  const { run, clients } = await createCastle((node) => nodes.answersOf(node), fewer);
  await expect(assertVotersKnown(run, clients, [])).rejects.toMatchObject({
    code: "lifecycle/foreign-node",
    message: expect.stringContaining("fortress-cp-3"),
  });
});

test("only control planes that vote under other names can be removed, one at a time", async () => {
  const called = fortress.nodes.map((node) =>
    /cp-[23]/.test(node.name) ? { ...node, name: node.name.replace("fortress", "new") } : node,
  );
  const nodes = new HealthyNodes({ ...fortress, nodes: called }, "fortress-cp-1", "");
  const { run, clients } = await createCastle((node) => nodes.answersOf(node));
  const without = (name: string) =>
    assertVotersKnown(
      run,
      clients,
      fortress.nodes.filter((node) => node.name === name),
    );
  await expect(without("fortress-cp-2")).resolves.toBeUndefined();
  await expect(without("fortress-cp-3")).resolves.toBeUndefined();
  await expect(without("fortress-cp-1")).rejects.toMatchObject({
    code: "lifecycle/foreign-node",
    hint: expect.stringMatching(/git pull.*castle up.*castle reboot fortress-cp-2/),
  });
});
