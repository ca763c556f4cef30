// npm's `prepare` script.
//
// To install from Git, npm runs `npm install` in a temporary clone, and then this script once more to pack the clone.
// If the first command inherits --global (npm/cli#8440), it installs no build tools, and replaces the folder that npm is
// about to fill with a link to the clone. This script corrects both.
import { spawnSync } from "node:child_process";
import { mkdirSync, readlinkSync, realpathSync, unlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

const { env } = process;
const isGlobal = env.npm_config_global === "true" || env.npm_config_location === "global";

if ("_PACOTE_NO_PREPARE_" in env && isGlobal) {
  replaceLink(join(env.npm_config_global_prefix, "lib/node_modules", env.npm_package_name));
  const flags = [
    "--global=false",
    "--location=project",
    "--include=dev",
    "--include=optional",
    "--ignore-scripts",
  ];
  const { status } = spawnSync(process.execPath, [env.npm_execpath, "ci", ...flags], { stdio: "inherit" });
  process.exitCode = status ?? 1;
} else {
  await import("./bundle.js");
}

/** Leaves everything but a link to this clone as it is. */
function replaceLink(path) {
  try {
    if (realpathSync(resolve(realpathSync(dirname(path)), readlinkSync(path))) !== realpathSync(".")) return;
  } catch {
    return;
  }
  unlinkSync(path);
  mkdirSync(path);
}
