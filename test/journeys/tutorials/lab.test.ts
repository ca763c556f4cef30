import { describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { useCluster } from "../scenario.ts";
import { followTutorial, tutorial } from "./follow.ts";

describe.skipIf(!canRunLab)("docs/tutorials/lab.md", () => {
  const castle = useCluster(tutorial, { createsCluster: true, isLast: true });

  it("ends with the file that was stored before the cluster was deleted", async () => {
    const output = await followTutorial(castle, "lab");
    expect(output.match(/^t-tutorial-\S+ +Ready /gm)).toHaveLength(2);
    expect(output).toMatch(/^Written before the backup$/m);
    expect(await castle.findLeftovers()).toEqual([]);
  });
});
