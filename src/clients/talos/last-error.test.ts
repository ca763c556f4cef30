import { expect, test } from "vitest";
import { findLastError } from "./last-error.ts";

// As a kubelet v1.34 on Talos v1.11 writes them.
const STARTED =
  '{"ts":1764000000.1,"caller":"app/server.go:525","msg":"Kubelet version","v":0,"kubeletVersion":"v1.34.4"}';
const FAILED =
  '{"ts":1764000000.5,"caller":"app/run.go:72","msg":"command failed","err":"failed to run Kubelet: unknown service"}';

test("the last error in a log is found even if other lines follow it", () => {
  expect(findLastError([FAILED, STARTED, ""])).toBe("command failed: failed to run Kubelet: unknown service");
  expect(findLastError([STARTED, "Error: failed to parse flags", STARTED])).toBe(
    "Error: failed to parse flags",
  );
});

test("a log without an error yields its last line, and an empty log yields nothing", () => {
  expect(findLastError(["first", STARTED])).toBe("Kubelet version");
  expect(findLastError([STARTED, "plain"])).toBe("plain");
  expect(findLastError(["", " "])).toBeUndefined();
});

test("a long error message is truncated", () => {
  expect(findLastError([`Error: ${"x".repeat(2_000)}`])).toHaveLength(301);
});
