import { expect, test } from "vitest";
import { buildGoEnvironment } from "./go-environment.ts";

test.each([
  [2, 2, 1],
  [8, 4, 2],
  [64, 4, 4],
])("on a host with %i cores, the programs of a machine with %i use %i at once", (host, cores, threads) => {
  expect(buildGoEnvironment({ cores, memory: 2048 }, { cores: host })).toContain(`GOMAXPROCS=${threads}`);
});

test("garbage is collected less often only where there is memory for it, and up to a limit", () => {
  expect(buildGoEnvironment({ cores: 2, memory: 1024 }, { cores: 2 })).toEqual(["GOMAXPROCS=1"]);
  expect(buildGoEnvironment({ cores: 2, memory: 2048 }, { cores: 2 })).toEqual([
    "GOMAXPROCS=1",
    "GOGC=300",
    "GOMEMLIMIT=819MiB",
  ]);
});
