import { posix } from "node:path";
import type { GitopsSettings } from "../../spec/castle.ts";

/**
 * The component that starts the applications, the GitRepository that they follow, and the HelmRelease that creates a
 * Kustomization for each folder. Many Flux trees have a Kustomization that is called just `apps`.
 */
export const APPS = "castle-apps";

/** Folders in PATH/apps that are not applications. */
export const RESERVED_FOLDERS: readonly string[] = ["charts", "templates"];

type Gitops = Pick<GitopsSettings, "path" | "apps">;

/** The folder with one folder for each application, without a slash at its ends. */
export function appsFolder({ path }: Gitops): string {
  return posix.join(path, "apps");
}

/** The entry of `gitops.apps` that makes each folder in PATH/apps an application. */
export function appsFolderEntry(gitops: Gitops): string {
  return `${appsFolder(gitops)}/*`;
}

export function hasAppsFolder(gitops: Gitops): boolean {
  return listEntries(gitops).includes(appsFolderEntry(gitops));
}

/** The user's own Flux trees. */
export function listTrees(gitops: Gitops): readonly string[] {
  return listEntries(gitops).filter((entry) => entry !== appsFolderEntry(gitops));
}

function listEntries(gitops: Gitops): readonly string[] {
  return [...new Set((gitops.apps ?? [appsFolderEntry(gitops)]).map((entry) => posix.join(entry, ".")))];
}

/** The name of an application's Kustomization in flux-system. @param name a DNS label of at most 50 characters */
export function appKustomization(name: string): string {
  return `app-${name}`;
}
