import { expect, it } from "vitest";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Area } from "../../../manifests/platform/storage/layout.ts";
import { type Overview, findVolume } from "../volumes/overview.ts";
import { planDeletion } from "../../../features/volumes/delete-volume.ts";
import { planMove } from "../../../features/volumes/move-volume.ts";
import { planOneRestore } from "./restore-volumes.ts";

const claim = { namespace: "shop", name: "db" };
const pod = {
  claim,
  pod: "db-0",
  isManaged: true,
  isTerminating: false,
  graceSeconds: 1,
  nodeSelector: {},
  toleratedKeys: [],
};
const off = (node: string) => ({
  unreadable: [{ node, error: new CastleError("volume/unreachable", { message: `${node} is off` }) }],
});

/** shop/db, bound on oak and in use, with folders of 10 bytes in these areas. */
function build(
  areas: Record<string, readonly Area[]>,
  rest: Partial<Overview> = {},
  freeBytes = 50,
): Overview {
  const disks = Object.entries(areas).map(([node, used]) => {
    const list = (area: Area) => (used.includes(area) ? [{ claim, node, bytes: 10 }] : []);
    return {
      node,
      sizeBytes: 100,
      freeBytes,
      volumes: list("volumes"),
      incoming: list("incoming"),
      replaced: list("replaced"),
    };
  });
  const claims = [{ claim, requested: "1Gi", isBound: true }];
  return {
    disks,
    unreadable: [],
    claims,
    bindings: [{ claim, node: "oak" }],
    consumers: [pod],
    holds: [],
    ...rest,
  };
}

it.each([
  ["in-use", build({ oak: ["volumes"] })],
  ["unused", build({ oak: ["volumes"] }, { consumers: [] })],
  ["no-claim", build({ oak: ["volumes"] }, { claims: [] })],
  ["unfinished", build({ oak: ["replaced"] })],
  ["missing", build({ oak: [] })],
])("findVolume reports the state %s", (state, overview) => {
  expect(findVolume(overview, "db").state).toBe(state);
});

it("a short name has to be unique, even among volumes on disks that are off", () => {
  const bindings = [{ claim: { namespace: "blog", name: "db" }, node: "elm" }];
  const overview = build({ oak: ["volumes"] }, { bindings, ...off("elm") });
  expect(() => findVolume(overview, "db")).toThrow("blog/db or shop/db");
  expect(() => findVolume(overview, "blog/db")).toThrow("elm is off");
  expect(() => findVolume(overview, "shop/")).toThrow("no volume");
});

it.each([
  ["while copying", build({ oak: ["volumes"], ash: ["incoming"] }, {}, 0), "oak", true],
  ["between its renames", build({ oak: ["replaced"], ash: ["incoming"] }), "oak", true],
  ["before binding", build({ oak: ["replaced"], ash: ["volumes"] }), "ash", true],
  [
    "before cleaning",
    build({ oak: ["replaced"], ash: ["volumes"] }, { bindings: [{ claim, node: "ash" }] }),
    "ash",
    false,
  ],
])("a move that was killed %s continues from the complete copy", (_, overview, node, stopsPods) => {
  expect(planMove(overview, "db", "ash")).toMatchObject({ source: { node }, stopsPods });
});

it.each([
  ["elm is off", build({ oak: ["replaced"], ash: [] }, off("elm"))],
  ["both oak and ash", build({ oak: ["volumes"], ash: ["volumes"] })],
  ["No disk has data", build({ oak: ["incoming"], ash: [] })],
  ["free", build({ oak: ["volumes"], ash: [] }, {}, 9)],
  ["not a node with a data disk", build({ oak: ["volumes"] })],
])("a move is refused: %s", (message, overview) => {
  expect(() => planMove(overview, "db", "ash")).toThrow(message);
});

it("only data that no pod uses can be deleted", () => {
  const twice = build({ oak: ["volumes"], ash: ["volumes"], elm: [] });
  expect(() => planDeletion(twice, "db", undefined)).toThrow("in use by db-0");
  expect(() => planDeletion(twice, "db", "oak")).toThrow("in use by db-0");
  expect(() => planDeletion(twice, "db", "elm")).toThrow("No data");
  expect(planDeletion(twice, "db", "ash")).toMatchObject({ nodes: ["ash"], keepsCopy: true });
  expect(planDeletion(build({ oak: [] }), "db", undefined)).toMatchObject({
    nodes: ["oak"],
    keepsCopy: false,
  });
});

it.each(["incoming", "replaced"] as const)(
  "a folder in %s does not count as a copy that allows deleting the current data",
  (area) => {
    const overview = build({ oak: ["volumes"], ash: [area] }, { consumers: [] });
    expect(() => planDeletion(overview, "db", "oak")).toThrow("only current copy");
    expect(planDeletion(overview, "db", "ash")).toMatchObject({ nodes: ["ash"], keepsCopy: true });
  },
);

const source = { claim: "shop/db", node: "oak", disk: "", snapshot: "", bytes: 10, files: 1, hook: false };

it("a restore that was killed after its renames needs no room for a third copy", () => {
  expect(planOneRestore(build({ oak: ["volumes", "replaced"] }, {}, 0), source).action).toBe("replaced");
  expect(() => planOneRestore(build({ oak: ["replaced"] }, {}, 0), source)).toThrow("free");
});

it("restoring a sparse volume needs only the space that it used on disk", () => {
  const sparse = { ...source, bytes: 90, diskBytes: 10 };
  expect(planOneRestore(build({ oak: ["volumes"] }), sparse).action).toBe("replaced");
});
