import { expect, test } from "vitest";
import { planAdoption } from "./adoption.ts";
import { type Area, volumePath } from "../../manifests/platform/storage/layout.ts";

const on = (node: string) => ({ claim: { namespace: "shop", name: "db" }, node, bytes: undefined });

function plan(nodes: Partial<Record<Area | "bound", readonly string[]>>) {
  const list = (key: keyof typeof nodes) => (nodes[key] ?? []).map(on);
  const disk = { volumes: list("volumes"), incoming: list("incoming"), replaced: list("replaced") };
  const { unbound, warnings } = planAdoption([disk], list("bound"));
  return { bind: unbound.map(({ node }) => node), warning: warnings.map(({ message }) => message).join() };
}

test.each([
  ["data without a volume gets one", { volumes: ["a"] }, ["a"], /^$/],
  ["a correct volume stays", { volumes: ["a"], incoming: ["b"], bound: ["a"] }, [], /^$/],
  ["a volume follows its data", { volumes: ["b"], replaced: ["a"], bound: ["a"] }, ["b"], /^$/],
  ["an interrupted rebinding is finished", { volumes: ["a"], bound: ["a", "b"] }, ["a"], /^$/],
  ["an interrupted swap blocks its claim", { replaced: ["a"], incoming: ["b"] }, ["a"], /unfinished/],
  ["a volume without data keeps blocking", { bound: ["a"] }, [], /No data disk holds shop\/db/],
  ["of two copies the bound one stays in use", { volumes: ["a", "b"], bound: ["b"] }, [], /the copy on b/],
])("%s", (_title, state, bind, warning) => {
  expect(plan(state)).toEqual({ bind, warning: expect.stringMatching(warning) });
});

test("adoption does not choose between two unbound copies", () => {
  expect(() => plan({ volumes: ["a", "b"] })).toThrow("shop/db has data on a and on b");
});

test.each(["", "..", "a/b"])("the name %j has no path", (name) => {
  expect(() => volumePath({ namespace: "shop", name })).toThrow("not the name of a claim");
});
