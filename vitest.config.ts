import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";

// Suites that raise machines. A castle keeps two cores at work while it rises, and a third of them while it stands: of two
// at a time, on slow cores, neither gets its nodes Ready.
// A verb gives each of its waits 300 s, and names what was late: that has to come before the test's own end, also where one
// verb needs almost all of its time and another follows.
const patient = { testTimeout: 1_200_000, hookTimeout: 1_200_000 };
// What a castle's machines said, where a test of it failed.
const setupFiles = ["test/e2e/tell-consoles.ts"];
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
          ...patient,
          // Each file has labs of its own, and half of the time one waits.
          maxWorkers: 2,
        },
      },
      { test: { name: "e2e", include: ["test/e2e/**/*.test.ts"], setupFiles, ...alone } },
      { test: { name: "long", include: ["test/long/**/*.test.ts"], setupFiles, ...alone } },
    ],
  },
});
