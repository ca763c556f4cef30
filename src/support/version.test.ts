import { expect, it } from "vitest";
import { isOlder } from "./version.ts";

it.each([
  ["v1.9.12", "v1.10.0", true],
  ["v1.14.2", "v1.14.10", true],
  ["6.15.0-rc3-amd64", "6.15", false],
  ["5.15.167.4-microsoft-standard-WSL2", "6.15", true],
  ["devel go1.27-0a1b2c3", "1.26.0", false],
  ["restic 0.17.3 compiled with go1.23.3 on linux/amd64", "0.18", true],
  ["8.4-1", "8.4", false],
  ["", "0.18", true],
])("%j is older than %s: %s", (version, other, expected) => {
  expect(isOlder(version, other)).toBe(expected);
});
