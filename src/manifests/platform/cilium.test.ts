import { expect, test } from "vitest";
import { parseCastle, RACK_SPEC } from "../../../test/fixtures/rack-spec.ts";
import { buildCiliumValues } from "./cilium-values.ts";
import { cilium } from "./cilium.ts";
import { SourceObjects } from "./sources.ts";

const NETWORK =
  "network: { cni: cilium, cilium: { values: { cgroup: { hostRoot: /own }, bpf: { masquerade: true } } },";
const rack = parseCastle(RACK_SPEC.replace("network: {", NETWORK));

test("the user's values override the defaults key by key", () => {
  expect(buildCiliumValues(rack)).toMatchObject({
    cgroup: { hostRoot: "/own", autoMount: { enabled: false } },
    bpf: { masquerade: true, hostLegacyRouting: true },
  });
});

test.each([
  [1, 1],
  [2, 1],
  [3, 2],
])("%i nodes run %i operators, so that one node can be drained", (count, replicas) => {
  expect(buildCiliumValues({ ...rack, nodes: rack.nodes.slice(0, count) })).toMatchObject({
    operator: { replicas },
  });
});

test.each([false, true])("values are in Git unless they are encrypted (%s)", (encrypted) => {
  const castle = { ...rack, network: { ...rack.network, cilium: { values: { key: "private" }, encrypted } } };
  const files = cilium.render({
    castle,
    sources: new SourceObjects({}),
    images: {},
    context: { repository: { url: "" } },
  });
  expect(JSON.stringify(files).includes("private")).toBe(!encrypted);
});
