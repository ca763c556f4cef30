import { describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { useCluster } from "../scenario.ts";
import { followTutorial, tutorial } from "./follow.ts";

describe.skipIf(!canRunLab)("docs/tutorials/publish-a-site.md", () => {
  const castle = useCluster(tutorial, { createsCluster: true, isLast: true });

  it("serves the page, its change, and the page again", async () => {
    const output = await followTutorial(castle, "publish-a-site");
    expect(output.match(/(?<=<p>)\w+(?= version)/g)).toEqual(["First", "Second", "First"]);
    expect(await castle.findLeftovers()).toEqual([]);
  });
});
