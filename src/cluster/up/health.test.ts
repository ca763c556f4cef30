import { expect, it } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { waitForHealthyNodes } from "./health.ts";

const createCastle = fakeCastles();

it("the wait for healthy nodes times out and names a node whose scheduler is not ready", async () => {
  const metadata = { id: "machine", version: "1", phase: "running" };
  const yamlSpec = `stage: running
status: { ready: false, unmetConditions: [{ name: staticPods, reason: kube-scheduler not ready }] }
`;
  const answers = {
    resources: {
      Get: (_: unknown, reply: (error: null, answer: object) => void) =>
        reply(null, { resource: { metadata, spec: { yamlSpec } } }),
    },
  };
  const nodes = fortress.nodes.filter(({ name }) => name === "fortress-cp-1");
  const { run, clients } = await createCastle(() => answers, { nodes });
  await expect(waitForHealthyNodes({ ...run, timeout: 1 }, clients, 2_000)).rejects.toMatchObject({
    code: "lifecycle/timed-out",
    message: expect.stringMatching(/fortress-cp-1: .*kube-scheduler not ready/),
  });
});
