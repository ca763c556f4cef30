import { expect, test } from "vitest";
import { parseCastle, PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { buildCiliumValues } from "./cilium-values.ts";
import { cilium } from "./cilium.ts";
import { SourceObjects } from "./sources.ts";

const NETWORK =
  "network: { cni: cilium, cilium: { values: { cgroup: { hostRoot: /own }, bpf: { masquerade: true } } },";
const proxmox = parseCastle(PROXMOX_SPEC.replace("network: {", NETWORK));

test("the user's values override the defaults key by key", () => {
  expect(buildCiliumValues(proxmox)).toMatchObject({
    cgroup: { hostRoot: "/own", autoMount: { enabled: false } },
    bpf: { masquerade: true, hostLegacyRouting: true },
  });
});

test.each([
  [1, 1],
  [2, 1],
  [3, 2],
])("%i nodes run %i operators, so that one node can be drained", (count, replicas) => {
  expect(buildCiliumValues({ ...proxmox, nodes: proxmox.nodes.slice(0, count) })).toMatchObject({
    operator: { replicas },
  });
});

test.each([false, true])("values are in Git unless they are encrypted (%s)", (encrypted) => {
  const castle = {
    ...proxmox,
    network: { ...proxmox.network, cilium: { values: { key: "private" }, encrypted } },
  };
  const files = cilium.render({
    castle,
    sources: new SourceObjects({}),
    images: {},
    context: { repository: { url: "" } },
  });
  expect(JSON.stringify(files).includes("private")).toBe(!encrypted);
});
