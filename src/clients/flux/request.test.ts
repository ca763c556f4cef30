import { expect, it } from "vitest";
import { isHandled } from "./request.ts";

it.each([
  ["2026-12-17T14:22:12.100Z", true],
  // A request that replaced ours, from a second castle reconcile or from flux on another machine.
  ["2026-12-17T14:22:12.101Z", true],
  ["2026-12-17T15:22:12.100000001+01:00", true],
  ["2026-12-17T14:22:12.099Z", false],
  [undefined, false],
])("a request from 14:22:12.100 counts as handled when Flux reports %s: %s", (handled, done) => {
  expect(isHandled(handled, "2026-12-17T14:22:12.100Z")).toBe(done);
});
