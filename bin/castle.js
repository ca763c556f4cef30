#!/usr/bin/env node
// Enable source maps before loading the bundle, so that stack traces point to src.
if (process.env.CASTLE_DEBUG !== undefined) process.setSourceMapsEnabled(true);

const { main } = await import("../dist/main.js");

await main(process);
