import type { GitopsSettings } from "../../spec/castle.ts";
import { generatedFolder, overridesFolder } from "./flux-sync.ts";

/**
 * Whether changing these files can affect a component. Files in its folder or overrides can, those of another component
 * or an application cannot, and any other file might be included anywhere.
 * @param paths from the root of the repository
 * @param appFolders each with a slash at its end
 */
export function isAffected(
  gitops: GitopsSettings,
  component: string,
  paths: readonly string[],
  appFolders: readonly string[],
): boolean {
  const folders = [generatedFolder(gitops), overridesFolder(gitops)];
  return paths.some((path) => {
    const folder = folders.find((one) => path.startsWith(`${one}/`));
    if (folder === undefined) return !appFolders.some((one) => path.startsWith(one));
    // The files next to the component folders are castle's record of what it wrote.
    return path.startsWith(`${folder}/${component}/`);
  });
}
