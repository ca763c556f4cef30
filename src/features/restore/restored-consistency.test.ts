import { expect, it } from "vitest";
import { partial } from "../../../test/fixtures/partial.ts";
import type { Copy } from "../../cluster/backup/volumes/claims/volume-content.ts";
import { formatVolumePlan } from "./check-volumes.ts";
import { adaptCopy } from "./complete-backup.ts";

it("the plan remarks on each copy that is not of one moment, also if it is from an earlier backup", () => {
  const held = [
    partial<Copy>({ claim: "a/saved", stopped: true }),
    partial<Copy>({ claim: "a/sound", hook: true, consistency: { pointInTime: true } }),
    partial<Copy>({ claim: "a/share", consistency: { pointInTime: false, reason: "it changed" } }),
    partial<Copy>({ claim: "a/db", hook: true }),
  ].map((copy) => adaptCopy(copy, { claim: copy.claim, nodes: [] }, []));
  const volumes = partial<NonNullable<Parameters<typeof formatVolumePlan>[0]>>({
    held,
    lacking: [],
    notes: [],
  });
  expect(formatVolumePlan(volumes).filter((note) => note.startsWith("The backup of"))).toEqual([
    "The backup of a/share is not a point-in-time copy, because it changed.",
    expect.stringMatching(/^The backup of a\/db is not known to be .* wrote a dump, load that/),
  ]);
});
