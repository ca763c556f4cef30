import { describe, expect, it } from "vitest";
import { acknowledge, readTrailers } from "../../features/diff/acknowledge.ts";
import { formatMarkdown } from "./diff-markdown.ts";
import { buildOutline, type Diff } from "./diff-outline.ts";
import { formatText, quoteStrings } from "./diff-text.ts";
import type { DataChange, DiffReport } from "../../features/diff/documents.ts";

const LOSS: DataChange = {
  object: "PersistentVolumeClaim a/data",
  fate: "deleted",
  reason: "it is pruned",
  steps: ["Protect it"],
  claims: [],
};
const PROBLEM = { object: LOSS.object, rule: "refused", message: "it is immutable", fix: "undo it" } as const;
const GAP = { object: "HelmRelease a/b", reason: "no chart", isAffected: true };
const EMPTY = { data: [], problems: [], restarts: [], images: [], objects: [], findings: [], unrendered: [] };

function print(report: Partial<DiffReport>, accepted: readonly string[] = [], rest: Partial<Diff> = {}) {
  const judged = acknowledge({ ...EMPTY, ...report }, accepted);
  const data = judged.data.map((one) => ({ ...one, volumes: [] }));
  const diff = quoteStrings({
    base: { name: "main", commit: "1" },
    changedFiles: 1,
    ...judged,
    data,
    ...rest,
  });
  const outline = buildOutline(diff, new Date());
  return { ...outline, diff, text: formatText(outline), markdown: formatMarkdown(outline) };
}

describe("the verdict", () => {
  it.each([{ data: [LOSS] }, { problems: [PROBLEM] }, { unrendered: [GAP] }])(
    "fails until the printed line is in a commit: %#",
    (report) => {
      const { fails, text } = print(report);
      const accepted = print(report, readTrailers(text));
      expect([fails, accepted.fails]).toEqual([true, false]);
      expect(accepted.text).toMatch(/ a\/\w+: .* \(accepted\)/);
      expect(text + accepted.text).not.toContain("Found no");
    },
  );

  it("passes with kept data, findings, and gaps outside the change", () => {
    const { fails, text } = print({
      data: [{ ...LOSS, fate: "kept" }],
      findings: [PROBLEM],
      unrendered: [{ ...GAP, isAffected: false }],
    });
    expect(fails).toBe(false);
    expect(text).toContain(GAP.object);
  });

  it("does not reassure without Flux or Argo CD", () => {
    expect(print({}, [], { hasOwners: false }).verdict).toMatch(/^Found no Flux or Argo CD objects[^.]*\.$/);
  });

  it.each([
    ["PersistentVolumeClaim/a/data", [true, true]],
    ["deleted  persistentvolumeclaim a/data in test", [true, false]],
    ["refused PersistentVolumeClaim a/data", [false, false]],
    ["PersistentVolumeClaim a/*", [false, false]],
    ["", [false, false]],
  ])("applies the acceptance %j to %j", (value, expected) => {
    const { diff, text } = print({ data: ["test", "home"].map((cluster) => ({ ...LOSS, cluster })) }, [
      value,
    ]);
    expect(diff.data.map(({ isAccepted }) => isAccepted)).toEqual(expected);
    expect(text.includes("matches nothing")).toBe(!expected.includes(true));
  });

  it.each(["passed", "failed", "untested"] as const)(
    "follows a rehearsal that is %s, and publishes no log",
    (outcome) => {
      const failures = [{ object: "Deployment a/b", message: "it crashes", log: "row 1\n::error::row 2" }];
      const rehearsal = {
        backup: { name: "night", taken: "" },
        namespaces: ["a"],
        passed: [],
        untested: [],
        change: { outcome, failures: [] },
        revert: { outcome: "failed", failures },
      } as const;
      const { fails, text, markdown } = print({}, [], { rehearsal });
      expect(fails).toBe(outcome !== "passed");
      expect(text).toContain("| row 1\n    | ::error::row 2");
      expect(markdown).toContain("A revert does not work");
      expect(markdown).not.toContain("row");
    },
  );
});

describe("the repository's text", () => {
  it.each([
    "@evil",
    "[a](https://evil.example)",
    "![](evil)",
    "</details><evil>",
    "a|evil",
    "`a: @evil`. `b``@evil` `c\\` @evil",
    "`` `@evil`",
    "\\`@evil",
    "a\n\n# _evil_",
    "www.evil.example",
    "evil#1",
    ":evil:",
    "$evil$",
    "&commat;evil",
    "<!--evil",
    `${"`".repeat(200)}@evil`,
  ])("stays code in Markdown: %#", (text) => {
    const { markdown } = print(
      { data: [{ ...LOSS, object: text, place: text, reason: text, steps: [text] }] },
      [`x ${text}`],
    );
    expect(markdown).toContain("evil");
    expect(markdown.replaceAll(/(?<![`\\])(`{1,9})(?!`).*?(?<!`)\1(?!`)/g, "")).not.toMatch(/evil|`/);
  });

  it("cannot control a terminal or a CI runner", () => {
    const object = "::error::a\n::stop-commands::b\r\u001B[2J\u009B\u202E ##[error] ##vso[task.complete]";
    const { text, markdown, diff } = print({ data: [{ ...LOSS, object, reason: object, steps: [object] }] });
    for (const output of [text, markdown, JSON.stringify(diff)])
      expect(output).not.toMatch(/^\s*::|##\w*\[|(?!\n)\p{C}/mu);
  });
});

it.each([1, 500])("fits %i losses into a comment before anything else", (length) => {
  const change = {
    object: `ConfigMap a/${"ü".repeat(60)}`,
    change: "added",
    owner: "a",
    fields: [],
  } as const;
  const data = Array.from({ length }, () => LOSS);
  const { markdown } = print({ data, objects: Array.from({ length: 900 }, () => change), unrendered: [GAP] });
  expect(Buffer.byteLength(markdown)).toBeLessThan(65_536);
  expect(markdown.match(/: deleted$/gm)).toHaveLength(length);
  for (const part of [GAP.object, "was shortened", "not shown", "Protect it"])
    expect(markdown).toContain(part);
});

it("wraps text for a terminal, except for commands and the trailer", () => {
  const text = formatText(
    print({ data: [{ ...LOSS, steps: ["Run the command `kubectl get pvc` now"] }] }),
    32,
  );
  expect(text).toContain("      1. Run the command\n         `kubectl get pvc` now\n");
  expect(readTrailers(text)).toEqual([`deleted ${LOSS.object}`]);
});
