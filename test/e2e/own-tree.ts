import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { partsStore } from "../fixtures/parts.ts";
import type { CastleCommand } from "./castle-command.ts";
import { manifestsUrl, personGit } from "./person-git.ts";

export const ONE_NODE = "nodes: { controlPlanes: { count: 1, workloads: true }, workers: { count: 0 } }\n";
export const GITOPS = "gitops: { path: castle, apps: [clusters/home] }\nsites: []\n";

/** Gives a lab without a platform Flux's images and a Git server. */
export async function openGitServer(castle: CastleCommand): Promise<void> {
  const { control } = await castle.lab();
  await control.call("images", { images: [...(await partsStore.images(["platform"]))] });
  await control.call("services", { git: true });
}

/** The first commit: these files, and the namespace photos in clusters/home. */
export async function pushTree(
  castle: CastleCommand,
  files: Readonly<Record<string, string>>,
): Promise<void> {
  const clone = await mkdtemp(join(castle.folder, "tree-"));
  const photos = "apiVersion: v1\nkind: Namespace\nmetadata: { name: photos }\n";
  for (const [path, content] of Object.entries({ ...files, "clusters/home/photos.yaml": photos })) {
    await mkdir(dirname(join(clone, path)), { recursive: true });
    await writeFile(join(clone, path), content);
  }
  const git = personGit(clone);
  await git("init", "-q", "--initial-branch=main");
  await git("add", "-A");
  await git("commit", "-q", "-m", "Add the tree");
  await git("push", "-q", manifestsUrl(await castle.lab(), castle.name), "main");
}

/** Empty if the object or the field does not exist. */
export function readField(castle: CastleCommand, object: string, field: string): Promise<string> {
  return castle.kubectl("-n", "flux-system", "get", object, "--ignore-not-found", `-o=jsonpath={.${field}}`);
}

export const APPLIED_BY = String.raw`metadata.labels.kustomize\.toolkit\.fluxcd\.io/name`;
