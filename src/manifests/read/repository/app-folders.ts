import { join, posix, relative } from "node:path";
import { z } from "zod";
import { APPS, appKustomization } from "../../platform/app-names.ts";
import { APPS_MARKER } from "../../platform/apps-chart.ts";
import { parseIgnoreFile } from "../charts/local-chart.ts";
import type { App } from "./app.ts";
import { createKustomization } from "./flux.ts";
import type { BuiltObject } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";
import { isSourceIgnored } from "./source-ignore.ts";

/** castle's HelmRelease that creates a Kustomization for each folder in PATH/apps. */
const FoldersRelease = z.object({
  kind: z.literal("HelmRelease"),
  metadata: z.object({ name: z.literal(APPS) }),
  spec: z.object({ values: z.object({ spec: z.looseObject({ path: z.string() }) }) }),
});

export function isFoldersRelease({ body }: Pick<BuiltObject, "body">): boolean {
  return body["kind"] === "HelmRelease" && FoldersRelease.safeParse(body).success;
}

/** The applications that the release's chart would list. */
export function listFolderApps(release: BuiltObject, place: string, files: SourceFiles): readonly App[] {
  const { spec } = FoldersRelease.parse(release.body).spec.values;
  const { path } = spec;
  const folder = join(files.root, path);
  if (!files.isFolder(folder)) return [];
  const isIgnored = parseIgnoreFile(files.textOrEmpty(join(folder, ".helmignore")));
  const hasFiles = (name: string) =>
    files.filesBelow(join(folder, name)).some((file) => !isIgnored(relative(folder, file), false));
  const problem = files.isFile(join(folder, APPS_MARKER))
    ? undefined
    : {
        place,
        message: `Flux cannot list the applications without ${posix.join(path, APPS_MARKER)}`,
        fix: "restore the file",
      };
  return files
    .entries(folder)
    .filter(
      (entry) =>
        entry.isDirectory() &&
        !entry.name.startsWith(".") &&
        !isIgnored(entry.name, true) &&
        hasFiles(entry.name),
    )
    .map(({ name }) => ({
      name: `application ${name}`,
      place,
      origin: release,
      generated: createKustomization(appKustomization(name), release, { ...spec, path: `${path}/${name}` }),
      source: APPS,
      problem,
      path: posix.join(path, name),
      pathField: ["spec", "values", "spec", "path"],
      overlay: {
        fields: {},
        at: { ...release, path: [] },
        isIgnored: (file) => isSourceIgnored(files, file),
      },
    }));
}
