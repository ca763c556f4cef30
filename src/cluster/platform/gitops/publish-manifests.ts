import { CastleError } from "../../../support/errors/castle-error.ts";
import type { RemoteName } from "../../../clients/git/failure.ts";
import { type HandEditsFound, publishFolder } from "../../../clients/git/generated-folder.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import type { PlatformManifests } from "./manifests.ts";

export interface PublishedManifests {
  /** The branch's tip, which contains the platform. */
  readonly commit: string | undefined;
  readonly pushed: boolean;
}

/**
 * Updates the generated folder of the repository to the spec, and nothing else.
 * @throws CastleError platform/hand-edited, gitops/…
 */
export async function publishManifests(
  run: Pick<CastleRun, "castle">,
  repository: Repository,
  { folder }: PlatformManifests,
  overwrite: boolean,
): Promise<PublishedManifests> {
  const outcome = await publishFolder(repository, folder, {
    // `findPreviousPath` reads the name.
    message: `castle ${run.castle.name}: update the platform from castle.yaml\n`,
    overwrite,
  });
  switch (outcome.kind) {
    case "pushed":
      return { commit: outcome.commit, pushed: true };
    case "unchanged":
      return { commit: outcome.commit, pushed: false };
    case "refused":
      throw outcome.reason;
    case "handEdited":
      throw handEditedError(outcome, { ...repository.remote, folder: folder.path }, "castle up --yes");
    default:
      return outcome satisfies never;
  }
}

/** @param command the command that overwrites the edits */
export function handEditedError(
  { edits, diff }: Pick<HandEditsFound, "edits" | "diff">,
  { url, branch, folder }: RemoteName & { readonly folder: string },
  command: string,
): CastleError {
  const list = edits.map(({ path, change }) => `  ${path} was ${change}`);
  return new CastleError("platform/hand-edited", {
    message: `${folder} in ${url} (branch ${branch}) was changed by hand, so nothing was written:\n${[...list, diff].join("\n").trimEnd()}`,
    hint: `move the changes to ${folder.replace(/[^/]*$/, "overrides")}, or overwrite them: ${command}`,
    details: { remote: url, branch, edits },
  });
}
