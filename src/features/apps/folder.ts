import { isDeepStrictEqual } from "node:util";
import { CastleError } from "../../support/errors/castle-error.ts";
import { commitToTip } from "../../clients/git/commit-to-tip.ts";
import type { Repository, Tip } from "../../clients/git/repository.ts";
import { sha256 } from "../../support/sha256.ts";
import {
  type Files,
  INGRESS_FILE,
  NAMESPACE_FILE,
  POD_SECURITY_LEVELS,
  type PodSecurityLevel,
  renderNamespace,
  VOLUMES_FILE,
} from "./manifests.ts";

const HEADER = /^# Created by castle .*\(checksum (\w+)\).*\n/;

function checksum(body: string): string {
  return sha256(body).slice(0, 8);
}

/** The checksum identifies the generated content, and shows whether the file was edited. */
function addHeader(body: string): string {
  return `# Created by castle (checksum ${checksum(body)}). This file is yours: edit it and push.\n${body}`;
}

export function isEdited(text: string): boolean {
  return HEADER.exec(text)?.[1] !== checksum(text.replace(HEADER, ""));
}

/** Whether the file was created with this content, even if it has been edited since. */
function wasCreatedAs(text: string | undefined, body: string): boolean {
  return HEADER.exec(text ?? "")?.[1] === checksum(body);
}

/** The level that an earlier run gave the namespace. */
export function findPodSecurity(name: string, existing: Files): PodSecurityLevel | undefined {
  return POD_SECURITY_LEVELS.find((level) =>
    wasCreatedAs(existing[NAMESPACE_FILE], renderNamespace(name, level)),
  );
}

/** The files to write so that a folder has the wanted ones. @throws CastleError app/edited */
export function planFiles(folder: string, existing: Files, wanted: Files): Files {
  // Encrypted Secrets may be pushed before the application that needs them.
  const isNew = Object.values(existing).every((text) => /^kind: Secret$/m.test(text) && /^sops:/m.test(text));
  const changed = Object.entries(wanted).filter(([file, body]) => !wasCreatedAs(existing[file], body));
  for (const [file] of changed) {
    const text = existing[file];
    if (text === undefined ? isNew || file === INGRESS_FILE || file === VOLUMES_FILE : !isEdited(text))
      continue;
    throw new CastleError("app/edited", {
      message: `${text === undefined ? `${folder} already exists with other files` : `${folder}/${file} has your own changes`}, and is not overwritten`,
      hint: "edit the folder in Git and push, or choose another name",
    });
  }
  return Object.fromEntries(changed.map(([file, body]) => [file, addHeader(body)]));
}

interface Folder {
  readonly repository: Repository;
  readonly folder: string;
}

export interface FolderState {
  readonly tip: Tip;
  readonly files: Readonly<Record<string, string>>;
}

export async function readFolder({ repository, folder }: Folder, at?: Tip): Promise<FolderState> {
  const tip = at ?? (await repository.fetchTip());
  const entries = await repository.entries(tip, folder);
  const contents = await repository.contents(entries.map(({ id }) => id));
  const read = (id: string) => String(contents.get(id) ?? "").replaceAll("\r\n", "\n");
  return {
    tip,
    files: Object.fromEntries(entries.map(({ path, id }) => [path.slice(folder.length + 1), read(id)])),
  };
}

/**
 * Commits files (undefined deletes a file), unless the folder has changed since it was read.
 * @returns the commit that has them
 * @throws CastleError app/edited, gitops/…
 */
export async function commitFolder(
  target: Folder,
  before: FolderState,
  changes: Partial<Files>,
  message: string,
): Promise<string> {
  const { repository, folder } = target;
  const files = new Map(
    Object.entries(changes).map(([file, text]) => [
      `${folder}/${file}`,
      text === undefined ? text : Buffer.from(text),
    ]),
  );
  if (files.size === 0) return before.tip.commit ?? "";
  const outcome = await commitToTip(
    repository,
    async (tip) => {
      if (tip === before.tip || isDeepStrictEqual((await readFolder(target, tip)).files, before.files)) {
        return { kind: "change", change: { files, message } };
      }
      throw new CastleError("app/edited", {
        message: `Another push has changed ${folder} in the meantime`,
        hint: "run the command again",
      });
    },
    before.tip,
  );
  if (outcome.kind === "refused") throw outcome.reason;
  return outcome.commit ?? "";
}
