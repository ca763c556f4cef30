import { expect, test } from "vitest";
import { type Counts, scaleLayout, shiftLayout } from "./layout.ts";
import { editLayout, parseOrThrow, smallestEdit } from "./spec-edit.ts";

const POOLS = `castle: home
hypervisor: lab
nodes:
  pools:
    web: { count: 1, from: 192.168.1.40, nics: [{ bridge: vmbr1, addresses: [10.0.40.3/24] }] }
    db:
      count: 2 # replicas
      from: 192.168.1.30
      names: [oak, elm, ash]
      nics:
        - bridge: vmbr1
          addresses:
            - 10.0.40.1/24 # oak
            - 10.0.40.2/24
`;
const UNNAMED = POOLS.replace(/ +names.*\n/, "");
const PATCH = `    home-db-2:
      - machine:
          env:
            NOTE: |
              text
`;
const OVERRIDES = "  overrides:\n    home-db-2: { cores: 4 }\n";
const SETTINGS = `${OVERRIDES}  patches:\n${PATCH}    home-db-1: [{ machine: { env: { A: b } } }]\n`;

const parse = (text: string) => parseOrThrow(text, "castle.yaml");
const listMembers = (text: string, pool = "db") =>
  parse(text).castle.nodes.filter((node) => node.pool === pool);
const listNames = (text: string, pool?: string) => listMembers(text, pool).map(({ name }) => name);

function scale(
  text: string,
  counts: Counts,
  given: readonly string[] = [],
  former: readonly string[] = [],
): string {
  const layout = scaleLayout(parse(text), counts, []);
  if (layout === undefined) throw new Error("no layout");
  const names = new Map(Object.keys(counts).map((pool) => [pool, given]));
  return smallestEdit({ text, former }, "castle.yaml", { ...layout, names }).text;
}

test("a new node gets a spare name and a free address on each card, and changes no other node", () => {
  const grown = scale(POOLS, { db: 3 });
  expect(grown).toBe(`${POOLS.replace("2 #", "3 #")}            - 10.0.40.4/24\n`);
  expect(parse(grown).castle.nodes).toEqual(expect.arrayContaining([...parse(POOLS).castle.nodes]));
});

test.each([
  [[], ["home-db-4", "home-db-5"]],
  [
    ["fir", "yew"],
    ["fir", "yew"],
  ],
  [["sql-08"], ["sql-08", "sql-09"]],
])("after the spare names and %j, new nodes are %j", (given, added) => {
  const grown = scale(POOLS, { db: 5 }, given);
  expect(listNames(grown)).toEqual(["oak", "elm", "ash", ...added]);
  expect(scale(grown, { db: 5 }, given)).toBe(grown);
});

test("a name for a new node renames no other, and must be free", () => {
  expect(listNames(scale(POOLS, { web: 2 }, ["fir"]), "web")).toEqual(["home-web-1", "fir"]);
  expect(() => scale(POOLS, { web: 2 }, ["oak"])).toThrow("would not be valid");
});

test("an earlier text of the spec is restored only if it keeps the names of the nodes", () => {
  const grown = scale(POOLS, { web: 3 }, ["fir", "yew"]);
  expect(scale(grown, { web: 1 }, [], [POOLS])).toBe(POOLS);
  const unnamed = scale(POOLS, { web: 2 });
  expect(listNames(scale(grown, { web: 2 }, [], [POOLS, unnamed]), "web")).toEqual(["home-web-1", "fir"]);
});

test("removed nodes lose their overrides and patches", () => {
  const text = `${UNNAMED}${SETTINGS}# end\n`;
  expect(scale(text, { db: 1 })).toBe(text.replace("2 #", "1 #").replace(OVERRIDES, "").replace(PATCH, ""));
  expect(scale(text, { db: 0 })).toBe(text.replace("2 #", "0 #").replace(SETTINGS, ""));
});

test("a name that stays as a spare keeps its override", () => {
  const text = `${POOLS}  overrides: { elm: { cores: 4 } }\n`;
  expect(scale(text, { db: 1 })).toBe(text.replace("2 #", "1 #"));
});

test("an override that another node shares by an anchor is not deleted", () => {
  const text = `${UNNAMED}  overrides:\n    home-db-2: &big { cores: 4 }\n    home-db-1: *big\n`;
  expect(() => scale(text, { db: 1 })).toThrow("without nodes.overrides.home-db-2");
});

test("an empty pool grows where it was", () => {
  expect(scale(scale(POOLS, { db: 0 }), { db: 2 })).toBe(POOLS);
  const listed = POOLS.replace("count: 1, from: 192.168.1.40", "addresses: [192.168.1.40]");
  expect(listMembers(scale(scale(listed, { web: 0 }), { web: 1 }), "web")).toEqual(
    listMembers(listed, "web"),
  );
});

test("a shift moves pools and the ingress, but no further cards", () => {
  const text = `${POOLS}gitops: {}\nloadBalancer: { pool: 192.168.1.60-192.168.1.69 }\ningress: { address: 192.168.1.62 }\n`;
  const moved = editLayout(text, "castle.yaml", shiftLayout(parse(text).castle, "192.168.1.221"));
  expect(listMembers(moved.text)[0]).toEqual({ ...listMembers(text)[0], address: "192.168.1.40" });
  expect(moved.castle.ingress?.address).toBe("192.168.1.72");
});
