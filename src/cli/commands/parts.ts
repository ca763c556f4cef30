import { buildCommand, buildRouteMap } from "@stricli/core";
import type { CommandLine } from "../context.ts";
import { aliases, installToolsFlag, outputFlag, switchFlag, yesFlag } from "../flags.ts";

const partsFlags = {
  ...outputFlag,
  file: {
    kind: "parsed",
    parse: String,
    brief: "The spec whose parts are needed (default: castle.yaml if it exists, else what every lab needs)",
    placeholder: "FILE",
    optional: true,
  },
  all: switchFlag("The parts of every castle, with platform and monitoring"),
} as const;

const archiveParameter = {
  kind: "tuple",
  parameters: [{ parse: String, brief: "Archive: .tar, .tar.gz, .tgz or .tar.zst", placeholder: "ARCHIVE" }],
} as const;

const listCommand = buildCommand({
  docs: {
    brief: "List the parts that a lab is made of, with their state",
    fullDescription:
      "Only compares sizes and times of the stored files; castle parts verify reads every byte.",
  },
  parameters: { flags: partsFlags, aliases },
  loader: async () => (await import("./parts.run.ts")).listParts,
});

const verifyCommand = buildCommand({
  docs: {
    brief: "Read every byte of every stored part and compare its hash",
    fullDescription: "Exit code 3 if a needed part is missing or any part is damaged.",
  },
  parameters: { flags: partsFlags, aliases },
  loader: async () => (await import("./parts.run.ts")).verifyParts,
});

const buildPartsCommand = buildCommand({
  docs: {
    brief: "Build the missing parts",
    fullDescription:
      "Builds missing parts from pinned Go modules, in the order of their dependencies. Finished parts are kept, so an interrupted build continues where it was.",
  },
  parameters: {
    flags: {
      ...partsFlags,
      ...installToolsFlag,
      keepCaches: switchFlag(
        "Keep Go's caches for the next build (up to 12 GiB), even if disk space is short",
      ),
    },
    aliases,
    positional: {
      kind: "array",
      parameter: { parse: String, brief: "Build only these parts", placeholder: "PART" },
    },
  },
  loader: async () => (await import("./parts.run.ts")).buildParts,
});

const pullCommand = buildCommand({
  docs: {
    brief: "Download official images and release binaries instead of building them",
    fullDescription:
      "Downloads and verifies the missing parts that their makers publish, as castle up does. An interrupted download resumes. Honors HTTPS_PROXY and CASTLE_MIRROR. castle's own parts are left to castle up or castle parts build.",
  },
  parameters: { flags: partsFlags, aliases },
  loader: async () => (await import("./parts.run.ts")).pullOfficial,
});

const exportCommand = buildCommand({
  docs: {
    brief: "Write the parts into one file, for a machine that cannot build them",
    fullDescription:
      "The file's extension sets the compression. The file works for the same castle version and processor architecture.",
  },
  parameters: { flags: partsFlags, aliases, positional: archiveParameter },
  loader: async () => (await import("./parts.run.ts")).exportToFile,
});

const importCommand = buildCommand({
  docs: {
    brief: "Import the parts of an exported file into the store",
    fullDescription: "Checks the hash of every part first.",
  },
  parameters: { flags: outputFlag, aliases: { o: "output" }, positional: archiveParameter },
  loader: async () => (await import("./parts.run.ts")).importFromFile,
});

const pruneCommand = buildCommand({
  docs: {
    brief: "Remove the parts of other castle versions from the store",
    fullDescription:
      "Removes stored parts that this version of castle does not list, which are mostly those of earlier versions. Parts that labs on this machine use stay. Another castle version that shares the store has to build its parts again.",
  },
  parameters: { flags: { ...outputFlag, ...yesFlag }, aliases: { o: "output", y: "yes" } },
  loader: async () => (await import("./parts.run.ts")).pruneParts,
});

export const partsRoutes = buildRouteMap<string, CommandLine>({
  docs: {
    brief: "The parts of a lab: build, download, export, check",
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
