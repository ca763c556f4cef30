import { setMaxListeners } from "node:events";
import { configureGlobal } from "fast-check";
import { TEST_SEED } from "../fixtures/test-seed.ts";

configureGlobal({ seed: TEST_SEED });
// As in src/cli/main.ts.
setMaxListeners(0);
