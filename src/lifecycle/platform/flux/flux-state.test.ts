import { expect, it } from "vitest";
import { type FluxSource, findDueSources, isHandled } from "./flux-state.ts";

it.each([
  ["2026-12-17T14:22:12.100Z", true],
  // A request that replaced ours, from a second castle reconcile or from flux on another machine.
  ["2026-12-17T14:22:12.101Z", true],
  ["2026-12-17T15:22:12.100000001+01:00", true],
  ["2026-12-17T14:22:12.099Z", false],
  [undefined, false],
])("a request of 14:22:12.100 is carried out when Flux says %s: %s", (handled, done) => {
  expect(isHandled(handled, "2026-12-17T14:22:12.100Z")).toBe(done);
});

const TIP = "a".repeat(40);
const atTip: FluxSource = {
  revision: `main@sha1:${TIP}`,
  fetchedAt: undefined,
  handled: undefined,
  verdict: { kind: "true", words: "" },
  isAway: false,
  isSuspended: false,
};
const failed: FluxSource = {
  ...atTip,
  verdict: { kind: "false", words: "", final: false, condition: { type: "Ready", status: "False" } },
};
const behind = { ...atTip, revision: `main@sha1:${"b".repeat(40)}` };

it.each([
  ["has the tip", atTip, false, []],
  ["lacks the tip, which an earlier run pushed", behind, false, ["traefik-crds"]],
  ["lacks the tip and is suspended", { ...behind, isSuspended: true }, false, []],
  ["lacks what this run pushed", behind, true, ["sites", "traefik-crds"]],
  ["has failed", failed, false, ["sites", "traefik-crds"]],
])("the sources that castle up makes fetch, where one %s", (_, source, pushed, due) => {
  const sources = new Map(Object.entries({ sites: atTip, "traefik-crds": source }));
  expect(findDueSources({ sources }, [...sources.keys()], { commit: TIP, pushed })).toEqual(due);
});
