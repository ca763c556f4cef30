#!/usr/bin/env node
import "./check-node.js";

// Enable source maps before loading the bundle, so that stack traces point to src.
if (process.env.CASTLE_DEBUG !== undefined) process.setSourceMapsEnabled(true);

// A command that never finishes must not exit with 0. Top-level await would ensure that, but Node.js 12 cannot parse it.
const failUnfinished = () => (process.exitCode = 13);
process.once("beforeExit", failUnfinished);

void import("../dist/main.js")
  .then(({ main }) => main(process))
  .then(() => process.off("beforeExit", failUnfinished));
