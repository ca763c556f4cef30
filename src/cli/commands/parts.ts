import { defineCommand, defineRoutes } from "../define-command.ts";
import {
  argument,
  installToolsFlag,
  outputFlag,
  switchFlag,
  dryRunFlag,
  textFlag,
  yesFlag,
} from "../flags.ts";

const partsFlags = {
  ...outputFlag,
  file: textFlag(
    "FILE",
    "Configuration to select parts for (default: castle.yaml if it exists, otherwise the parts every lab needs)",
  ),
  all: switchFlag("Select all parts, including platform and monitoring"),
} as const;

const archiveParameter = [argument("ARCHIVE", "Archive: .tar, .tar.gz, .tgz or .tar.zst")] as const;

const listCommand = defineCommand({
  brief: "List the parts and their state",
  fullDescription: "Only compares sizes and times of the stored files; castle parts verify reads every byte.",
  flags: partsFlags,
  loader: async () => (await import("./parts.run.ts")).runList,
});

const verifyCommand = defineCommand({
  brief: "Verify the checksum of every stored part",
  fullDescription: "Exit code 3 if a needed part is missing or any part is damaged.",
  flags: partsFlags,
  loader: async () => (await import("./parts.run.ts")).runVerify,
});

const buildPartsCommand = defineCommand({
  brief: "Build the missing parts",
  fullDescription:
    "Builds missing parts from pinned Go modules, in the order of their dependencies. Finished parts are kept, so an interrupted build resumes where it stopped.",
  positional: { kind: "array", parameter: argument("PART", "Build only these parts") },
  flags: {
    ...partsFlags,
    ...installToolsFlag,
    keepCaches: switchFlag("Keep Go's caches for the next build (up to 12 GiB), even if disk space is low"),
  },
  loader: async () => (await import("./parts.run.ts")).runBuild,
});

const pullCommand = defineCommand({
  brief: "Download official images and release binaries",
  fullDescription:
    "Downloads and verifies the missing parts that are published upstream, as castle up does, and OpenTofu if this machine has no Terraform. Without a castle.yaml, it selects those of a lab with the platform and metrics-server. An interrupted download resumes. Honors HTTPS_PROXY and CASTLE_MIRROR. castle's own parts are built by castle up or castle parts build.",
  flags: partsFlags,
  loader: async () => (await import("./parts.run.ts")).runPull,
});

const exportCommand = defineCommand({
  brief: "Write the parts to an archive for another machine",
  fullDescription:
    "The file's extension sets the compression. The file works for the same castle version and processor architecture.",
  positional: archiveParameter,
  flags: partsFlags,
  loader: async () => (await import("./parts.run.ts")).runExport,
});

const importCommand = defineCommand({
  brief: "Import parts from an archive",
  fullDescription: "Checks the hash of every part first.",
  positional: archiveParameter,
  flags: outputFlag,
  loader: async () => (await import("./parts.run.ts")).runImport,
});

const pruneCommand = defineCommand({
  brief: "Remove the parts of other castle versions from the store",
  fullDescription:
    "Removes stored parts that this version of castle does not list, which are mostly those of earlier versions. Parts in use by labs on this machine are kept. Another castle version that shares the store has to build its parts again.",
  flags: { ...outputFlag, ...yesFlag, ...dryRunFlag },
  loader: async () => (await import("./parts.run.ts")).runPrune,
});

export const partsRoutes = defineRoutes({
  docs: {
    brief: "Download, build and verify the lab's programs and images",
    fullDescription:
      "Parts are the programs and images that a lab consists of. All labs share them. They are stored by content hash in the user's cache (CASTLE_PARTS, or castle/parts under XDG_CACHE_HOME).",
  },
  routes: {
    list: listCommand,
    build: buildPartsCommand,
    pull: pullCommand,
    export: exportCommand,
    import: importCommand,
    verify: verifyCommand,
    prune: pruneCommand,
  },
});
