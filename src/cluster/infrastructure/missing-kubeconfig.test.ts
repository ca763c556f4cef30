import { expect, it } from "vitest";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { requireApi } from "./cluster-access.ts";
import { openDirectApi } from "./direct-api.ts";

const open = fakeCastles();

it("a store without a kubeconfig may be outdated, so the errors claim nothing about the cluster", async () => {
  const { run } = await open(() => undefined);
  expect(() => requireApi("fortress", undefined)).toThrow(
    expect.objectContaining({
      message: "Cluster fortress has no kubeconfig in its secret store",
      hint: expect.stringContaining("castle secrets recover"),
    }),
  );
  await expect(openDirectApi(run, run.castle.nodes)).rejects.toMatchObject({
    code: "lifecycle/not-raised",
    message: "Cluster fortress has no kubeconfig in a store in memory",
    hint: expect.stringContaining("castle secrets recover"),
  });
});
