import { expect, test } from "vitest";
import type { RuleFinding } from "../manifests/read/finding.ts";
import { formatFindings } from "./finding-text.ts";

const tag = (name: string): RuleFinding => ({
  disease: "static-tag",
  severity: "warning",
  object: `Job ci/${name}`,
  message: "the tag is mutable",
  evidence: [`${name}.yaml:4: image ${name}`],
  fix: "pin it",
  command: `\${EDITOR:-vi} +4 ${name}.yaml`,
});
const format = (...diagnoses: RuleFinding[]) =>
  formatFindings({ read: 9, diagnoses, unknown: [], blindSpots: [] });

test("repeated findings share a heading and a fix, and keep their locations", () => {
  expect(format(tag("a"), { ...tag("b"), severity: "critical" }, tag("c"), tag("d")).split("\n")).toEqual([
    "✗ warning (3 findings): An image uses a mutable tag [static-tag]",
    "    a.yaml:4: Job ci/a: the tag is mutable",
    "    c.yaml:4: Job ci/c: the tag is mutable",
    "    d.yaml:4: Job ci/d: the tag is mutable",
    "  Fix: pin it",
    "✗ critical Job ci/b: the tag is mutable [static-tag]",
    "    b.yaml:4: image b",
    "  Fix: pin it",
    "  Run: ${EDITOR:-vi} +4 b.yaml",
    "4 findings: 1 critical, 3 warnings (9 objects read)",
  ]);
});

test("grouped findings in a running cluster keep their commands", () => {
  const live = ["a", "b", "c"].map((name) =>
    Object.assign(tag(name), { command: `kubectl edit job ${name}` }),
  );
  for (const { command } of live) expect(format(...live)).toContain(`Run: ${command}`);
});

test("a grouped finding about a file shows its name once", () => {
  const files = ["a", "b", "c"].map((name) => Object.assign(tag(name), { object: `${name}.yaml` }));
  expect(format(...files)).toContain("    b.yaml:4: the tag is mutable");
});
