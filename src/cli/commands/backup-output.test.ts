import { expect, it } from "vitest";
import { formatVerification } from "./backup-output.ts";

it("the line that says Verified names the claims that the backup lacks", () => {
  const lines = formatVerification({
    difference: { same: 3, missing: [], changed: [], added: [] },
    served: { kinds: 2, objects: 3, refused: [], unseen: [] },
    excluded: ["shop/db"],
    versions: { talos: "v1.13.9", kubernetes: "v1.36.8" },
  });
  expect(lines).toEqual([
    expect.stringMatching(/^Verified: .*lacks the data of shop\/db$/),
    expect.stringContaining("Talos v1.13.9 and Kubernetes v1.36.8"),
  ]);
});
