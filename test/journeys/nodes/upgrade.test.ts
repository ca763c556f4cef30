import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { versions } from "../../../src/support/versions.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { systemsOf, waitForStatus } from "../../e2e/cluster.ts";
import { nextPatch, prepareNextPatch } from "../../e2e/next-patch.ts";
import { testTeardown } from "../../e2e/test-teardown.ts";
import { createClaim, runOnVolume } from "../../e2e/volumes/small-volume.ts";
import { useCluster } from "../scenario.ts";
import { bare } from "./cluster.ts";

describe.skipIf(!canRunLab)("castle upgrade", () => {
  const castle = useCluster(bare, { isLast: true });

  it("gets the next patch releases of Talos and Kubernetes, node by node", async () => {
    const { upgrade } = await prepareNextPatch(castle);
    await createClaim(castle);
    await runOnVolume(castle, "echo kept >file");
    await upgrade(nextPatch);
    expect(await runOnVolume(castle, "cat file")).toBe("kept");
    const { talos, kubernetes } = nextPatch;
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(await systemsOf(castle)).toEqual(Array(4).fill(`Talos (${talos}), ${kubernetes}`));
    expect(parse(await castle.readSpec())).toMatchObject({
      talos: { version: talos },
      kubernetes: { version: kubernetes },
    });
    // No lab can be built from these, and a file without versions means those that the castle has.
    for (const key of ["talos", "kubernetes"] as const)
      await castle.editSpec([key, "version"], versions[key]);
  });

  testTeardown(() => castle);
});
