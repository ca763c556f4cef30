import { expect, it } from "vitest";
import { type FluxSource, findDueSources } from "./flux-state.ts";

const TIP = "a".repeat(40);
const atTip: FluxSource = {
  revision: `main@sha1:${TIP}`,
  fetchedAt: undefined,
  handled: undefined,
  verdict: { kind: "true", words: "" },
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
])("castle up selects the sources to fetch when one %s", (_, source, pushed, due) => {
  const sources = new Map(Object.entries({ sites: atTip, "traefik-crds": source }));
  expect(findDueSources({ sources }, [...sources.keys()], { commit: TIP, pushed })).toEqual(due);
});
