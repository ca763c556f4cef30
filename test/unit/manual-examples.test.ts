import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { parse, parseAllDocuments, stringify } from "yaml";
import schema from "../../docs/schemas/castle.schema.json" with { type: "json" };
import { isMapping } from "../../src/spec/config-tree.ts";
import { parseSpec } from "../../src/spec/parse.ts";
import { readCodeBlocks } from "../fixtures/manual.ts";

const BASE = `castle: home
hypervisor: { proxmox: { endpoint: "https://pve1.lan:8006", nodes: [pve1, pve2, pve3] } }
network: { cidr: 192.168.1.0/24, gateway: 192.168.1.1, vip: 192.168.1.210 }
nodes:
  controlPlanes: { count: 3, from: 192.168.1.201 }
  workers: { count: 2, from: 192.168.1.211 }
gitops: { repository: https://git.example.org/you/cluster.git }
registry: registry.example.org/you
loadBalancer: { pool: 192.168.1.230-192.168.1.239 }
ingress: {}
`;

function merge(base: unknown, addition: unknown): unknown {
  if (!isMapping(base) || !isMapping(addition)) return addition;
  const merged = Object.entries(addition).map(([key, value]) => [key, merge(base[key], value)]);
  return { ...base, ...Object.fromEntries(merged) };
}

const examples = readdirSync(new URL("../../docs/tasks", import.meta.url)).flatMap((file) =>
  readCodeBlocks(`tasks/${file.replace(/\.md$/, "")}`, "yaml")
    .map((block) => parseAllDocuments(block)[0]?.toJS())
    .filter((example) => isMapping(example) && Object.keys(example).every((key) => key in schema.properties))
    .map((example) => ({ file, example })),
);

test("the task pages have examples of castle.yaml", () => {
  expect(examples.length).toBeGreaterThan(20);
});

test.each(examples)("an example in $file is valid on Proxmox", ({ example }) => {
  const text = stringify("castle" in example ? example : merge(parse(BASE), example));
  const parsed = parseSpec(text, "castle.yaml");
  const messages = "problems" in parsed ? parsed.problems.map(({ message }) => message) : [];
  // The reader provides files and the values of placeholders.
  expect(messages.filter((message) => !message.endsWith("which was not read"))).toEqual([]);
});
