import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";

// Suites that raise machines. A verb gives each of its waits 300 s, and names what was late: that has to come before the
// test's own end, also where one verb needs almost all of its time and another follows.
const patient = { testTimeout: 1_200_000, hookTimeout: 1_200_000 };
// What a castle's machines said, where a test of it failed.
const setupFiles = ["test/e2e/tell-consoles.ts"];
// Each file has labs of its own, and nearly half of the time it waits.
const inPairs = { ...patient, maxWorkers: 2 };
// They measure, or load the machine themselves.
const alone = { ...patient, fileParallelism: false, maxWorkers: 1 };

export default defineConfig({
  test: {
    projects: [
      {
        test: {
          name: "unit",
          include: ["src/**/*.test.ts", "bench/**/*.test.ts", "test/unit/**/*.test.ts"],
          // Many run Git and other programs, and some wait for seconds by design: a slow core is no fault.
          testTimeout: 120_000,
          hookTimeout: 120_000,
          // No test replaces a module: what is imported once serves all files of a process.
          isolate: false,
          // Vitest would leave one processor free, and so run one file at a time on two.
          maxWorkers: availableParallelism(),
        },
      },
      {
        test: {
          name: "contract",
          include: ["test/contract/**/*.test.ts"],
          globalSetup: ["test/contract/prepare-parts.ts"],
          ...inPairs,
        },
      },
      { test: { name: "e2e", include: ["test/e2e/**/*.test.ts"], setupFiles, ...inPairs } },
      { test: { name: "long", include: ["test/long/**/*.test.ts"], setupFiles, ...alone } },
    ],
  },
});
