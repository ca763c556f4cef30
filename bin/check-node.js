// Importing this file ends the process if Node.js is too old. It must parse on Node.js 12, which Ubuntu 22.04 has.
const [major, minor] = process.versions.node.split(".").map(Number);

if (major < 20 || (major === 20 && minor < 19)) {
  console.error(
    `✗ castle needs Node.js 20.19 or later, but ${process.execPath} is ${process.versions.node} [command/missing]`,
  );
  console.error(
    "  → install a newer one from https://nodejs.org/en/download, then run the same command again",
  );
  process.exit(1);
}
