import type { YamlFile } from "../../../clients/git/edit/image-edit.ts";
import { isSameImage, splitReference } from "../../../clients/registry/image-name.ts";
import { generatedFolder } from "../../../manifests/platform/flux-sync.ts";
import { siteNamespace } from "../../../manifests/platform/site-names.ts";
import { platformImages } from "../../../manifests/platform/components.ts";
import type { Castle } from "../../../spec/castle.ts";
import type { Environment } from "../../../support/http.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { openRepository, readGitAccess } from "./git-access.ts";
import { findImagePlace } from "./manifests.ts";

type TipRun = Pick<CastleRun, "castle" | "home" | "infrastructure" | "store" | "signal">;

export interface GitTip {
  /** BRANCH@sha1:COMMIT, as Flux calls it; undefined: the repository is empty. */
  readonly revision: string | undefined;
  /** The image in each site's manifest, NAME:TAG@DIGEST, by the site's name. */
  readonly images: ReadonlyMap<string, string>;
}

/**
 * Reads the tip of the repository through its own local copy, so that it does not disturb an operation that uses
 * castle's.
 * @throws CastleError gitops/…, lifecycle/not-raised
 */
export async function readGitTip(run: TipRun, environment: Environment): Promise<GitTip> {
  const { castle, home } = run;
  const { gitops, sites = [] } = castle;
  if (gitops === undefined) throw new Error("expected gitops to be configured");
  const endpoints = await run.infrastructure.platform();
  const access = await readGitAccess(run, endpoints);
  const ownCopy = { ...run, home: { ...home, gitops: home.gitopsSeen } };
  const repository = await openRepository(ownCopy, environment, endpoints, access);
  const tip = await repository.fetchTip();
  const folder = `${generatedFolder(gitops)}/sites`;
  const entries = await repository.entries(tip, folder);
  const contents = await repository.contents(entries.map(({ id }) => id));
  const images = sites.flatMap(({ name, image }) => {
    const path = `${folder}/${siteNamespace(name)}.yaml`;
    const bytes = contents.get(entries.find((entry) => entry.path === path)?.id ?? "");
    const found = bytes === undefined ? undefined : findSiteImage(castle, { path, bytes }, image);
    return found === undefined ? [] : [[name, found] as const];
  });
  return {
    revision: tip.commit === undefined ? undefined : `${gitops.branch}@sha1:${tip.commit}`,
    images: new Map(images),
  };
}

/** The site's release, or the placeholder before the first one; undefined: the file names neither. */
function findSiteImage(castle: Castle, file: YamlFile, image: string): string | undefined {
  const placeholder = splitReference(platformImages(castle).placeholder).name;
  const found = findImagePlace(file, image, (name) => isSameImage(name, image) || name === placeholder);
  if (found === undefined) return undefined;
  const { name, tag, digest } = found;
  return `${name}${tag === undefined ? "" : `:${tag}`}${digest === undefined ? "" : `@${digest}`}`;
}
