import { expect, test } from "vitest";
import { layoutOf } from "./edit/layout.ts";
import { editLayout, parseOrThrow, turnStorageOff } from "./edit/spec-edit.ts";
import { resolveNodeName } from "./node-names.ts";
import { parseSpec } from "./parse.ts";

const FILE = "castle.yaml";
const SPEC = `castle: home
hypervisor: lab
nodes:
  controlPlanes: { names: [oak.lab.example] }
  workers: { count: 2 }
`;

test.each(["oak", "OAK", "oak.lab.example", "Oak.Lab.Example."])("%s names the node oak", (name) => {
  const text = `${SPEC}  overrides: { ${name}: { labels: { a: 1.10 } } }
  patches: { ${name}: [{ machine: { env: { A: b } } }] }
adopted: { nodes: { ${name}: { contract: v1.12, platform: metal } } }`;
  const { castle } = parseOrThrow(text, FILE);
  expect(castle.nodes[0]).toMatchObject({
    name: "oak",
    labels: { a: "1.10" },
    patches: [{}],
    adopted: { platform: "metal" },
  });
  expect(resolveNodeName(castle, name)).toBe("oak");
});

test("a name in another domain is not the node", () => {
  expect(resolveNodeName(parseOrThrow(SPEC, FILE).castle, "oak.other.example")).toBe("oak.other.example");
  expect(parseSpec(`${SPEC}  overrides: { oak.other.example: {} }`, FILE)).toMatchObject({
    problems: [{ hint: "did you mean oak?" }],
  });
});

test("two keys for one node are a problem", () => {
  expect(parseSpec(`${SPEC}  overrides:\n    oak: {}\n    Oak.lab.example: {}`, FILE)).toMatchObject({
    problems: [{ line: 8, message: "oak and Oak.lab.example in nodes.overrides are the same node" }],
  });
});

test("a problem below a full name has its line", () => {
  expect(parseSpec(`${SPEC}  overrides:\n    oak.lab.example:\n      cores: many`, FILE)).toMatchObject({
    problems: [{ line: 8 }],
  });
});

test("edits find a node's key as it is written", () => {
  const text = `${SPEC}  overrides:\n    oak.lab.example: { cores: 4 }\n    HOME-worker-2: { cores: 4 }\n`;
  const { castle } = parseOrThrow(text, FILE);
  expect(turnStorageOff({ text, castle }, FILE, "oak").text).toMatch(/oak.lab.example: \{.*storage: off/);
  const layout = layoutOf(castle);
  const nodes = new Map([...layout.nodes].map(([pool, addresses]) => [pool, addresses.slice(0, 1)]));
  expect(editLayout(text, FILE, { ...layout, nodes }).text).not.toContain("HOME-worker-2");
});
