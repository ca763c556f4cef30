import type { Castle } from "../spec/castle.ts";
import type { ComponentName } from "./component.ts";
import { generatedFolder, overridesFolder } from "./flux-sync.ts";

/**
 * Whether a change of these files of the repository can change what a component applies: one of its own folder or of
 * its overrides can, another component's or an application's cannot, and any other file may be included by all.
 * @param paths from the root of the repository
 * @param appFolders each with a slash at its end
 */
export function isAffected(
  gitops: NonNullable<Castle["gitops"]>,
  component: ComponentName,
  paths: readonly string[],
  appFolders: readonly string[],
): boolean {
  const folders = [generatedFolder(gitops), overridesFolder(gitops)];
  return paths.some((path) => {
    const folder = folders.find((one) => path.startsWith(`${one}/`));
    if (folder === undefined) return !appFolders.some((one) => path.startsWith(one));
    // What lies beside the components' folders is castle's record of what it wrote.
    return path.startsWith(`${folder}/${component}/`);
  });
}
