import { releaseParts } from "./release-parts.ts";
import { soakSuites } from "./soak-suites.ts";
import { API_SERVER, PLATFORM, type Suite } from "./suite.ts";

/** What `npm test` runs. It needs only Node.js and Git. */
export const unitSuite: Suite = {
  name: "unit",
  tests: ["{src,bench}/**/*", "test/unit/!(package)"],
};

/** What `npm run test:cluster` runs. */
export const coreSuite: Suite = {
  name: "core",
  tests: ["test/contract/{data-random,sequences}", "test/e2e/castle"],
  sets: PLATFORM,
  parts: [...API_SERVER, "restic", "talosctl"],
  acceptsDownloads: true,
};

/** Every test file belongs to exactly one of them. */
export const suites: readonly Suite[] = [unitSuite, coreSuite, ...releaseParts, ...soakSuites];
