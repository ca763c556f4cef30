import type { Suite } from "./suite.ts";

/** Checks of castle.yaml against the real programs. */
export const configSuites: readonly Suite[] = [
  {
    name: "config",
    tests: ["test/contract/{patches,spec-files}"],
    covers: [
      "src/spec/{patch-*,user-patches.ts,references.ts,locked-files.ts}",
      "src/talos/{apply-patches,config*,conflicts,move-sections,patch*,validate}.ts",
      "src/context/{referenced-files,spec-file,validate-configs}.ts",
      "src/operations/restore/open-backup.ts",
    ],
    parts: ["talosctl"],
  },
];
