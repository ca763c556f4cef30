import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";

// No test contacts an upstream server. Those that download set this themselves, with a mirror on loopback.
process.env["CASTLE_PARTS_SOURCE"] = "build";
process.env["CASTLE_LAB_UPSTREAMS"] = "*=deny";

// The default of one second is a time limit that a busy machine misses.
const expect = { poll: { timeout: 30_000 } };
const withParts = {
  expect,
  globalSetup: ["test/setup/build-parts.ts"],
  // A command gives each of its waits 300 s and then reports what was late. That has to happen before the test's timeout.
  testTimeout: 1_200_000,
  hookTimeout: 1_200_000,
};
// docs/decisions/one-cluster-at-a-time.md
const withCluster = {
  ...withParts,
  setupFiles: ["test/setup/print-diagnostics.ts"],
  fileParallelism: false,
  maxWorkers: 1,
};

export default defineConfig({
  test: {
    projects: [
      {
        test: {
          name: "unit",
          include: ["src/**/*.test.ts", "bench/**/*.test.ts", "test/unit/**/*.test.ts"],
          setupFiles: ["test/setup/seed-properties.ts"],
          expect,
          // Many run Git and other programs, and some wait for seconds by design: a slow core is no fault.
          testTimeout: 120_000,
          hookTimeout: 120_000,
          // No test replaces a module: what is imported once serves all files of a process.
          isolate: false,
          // Vitest would leave one processor free, and so run one file at a time on two.
          maxWorkers: availableParallelism(),
        },
      },
      { test: { name: "contract", include: ["test/contract/**/*.test.ts"], ...withParts, maxWorkers: 2 } },
      { test: { name: "e2e", include: ["test/e2e/**/*.test.ts"], ...withCluster } },
      { test: { name: "long", include: ["test/long/**/*.test.ts"], ...withCluster } },
    ],
  },
});
