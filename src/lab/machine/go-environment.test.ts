import { expect, test } from "vitest";
import { buildGoEnvironment } from "./go-environment.ts";

test.each([
  [2, 2, 1],
  [8, 4, 2],
  [64, 4, 4],
])("on a host with %i cores, a machine with %i cores gets GOMAXPROCS=%i", (host, cores, threads) => {
  expect(buildGoEnvironment({ cores, memory: 2048 }, { cores: host })).toContain(`GOMAXPROCS=${threads}`);
});

test("GOGC is raised only on a machine with enough memory, together with GOMEMLIMIT", () => {
  expect(buildGoEnvironment({ cores: 2, memory: 1024 }, { cores: 2 })).toEqual(["GOMAXPROCS=1"]);
  expect(buildGoEnvironment({ cores: 2, memory: 2048 }, { cores: 2 })).toEqual([
    "GOMAXPROCS=1",
    "GOGC=300",
    "GOMEMLIMIT=819MiB",
  ]);
});
