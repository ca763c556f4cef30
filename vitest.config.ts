import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { dropUnsearchableFolders } from "./src/support/search-path.ts";

// As in src/cli/main.ts.
dropUnsearchableFolders(process.env);

// No test contacts an upstream server. Those that download set this themselves, with a mirror on loopback.
process.env["CASTLE_PARTS_SOURCE"] = "build";
process.env["CASTLE_PART_HASHES"] = "off";
process.env["CASTLE_LAB_UPSTREAMS"] = "*=deny";

const CHECK_DOCUMENTS = "test/setup/check-documents.ts";
// The default of one second is too short on a busy machine.
const expect = { poll: { timeout: 30_000 } };
const withParts = {
  expect,
  globalSetup: ["test/setup/build-parts.ts"],
  // Must exceed a command's 300 s timeouts, so that the command reports what it was waiting for.
  testTimeout: 1_200_000,
  hookTimeout: 1_200_000,
};
// docs/concepts/decisions/one-cluster-at-a-time.md
const withCluster = {
  ...withParts,
  setupFiles: [CHECK_DOCUMENTS, "test/setup/print-diagnostics.ts"],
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
          setupFiles: [CHECK_DOCUMENTS, "test/setup/unit.ts", "test/setup/loopback-only.ts"],
          expect,
          // Many tests run Git and other programs, which is slow on a busy machine.
          testTimeout: 120_000,
          hookTimeout: 120_000,
          // No test mocks a module, so test files can share imports.
          isolate: false,
          // Vitest would leave one processor free, and so run one file at a time on two.
          maxWorkers: availableParallelism(),
        },
      },
      {
        test: {
          name: "contract",
          include: ["test/contract/**/*.test.ts"],
          ...withParts,
          setupFiles: [CHECK_DOCUMENTS, "test/setup/loopback-only.ts"],
          maxWorkers: 2,
        },
      },
      { test: { name: "e2e", include: ["test/{e2e,journeys}/**/*.test.ts"], ...withCluster } },
      { test: { name: "long", include: ["test/long/**/*.test.ts"], ...withCluster } },
    ],
  },
});
