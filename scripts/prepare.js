// npm's `prepare` script.
//
// To install from Git, npm runs `npm install` in a temporary clone. If that command inherits --global, it installs no
// build tools, and links the clone into the folder that npm is still filling.
const { env } = process;

if ("_PACOTE_NO_PREPARE_" in env && env.npm_config_global === "true") {
  console.error(
    "npm cannot build a package from a Git URL with --global. Pack it first:\n" +
      "  npm pack GIT_URL && npm install --global ./ephemeral-castle-*.tgz",
  );
  process.exitCode = 1;
} else {
  await import("./bundle.js");
}
