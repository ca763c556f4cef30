import { randomBytes, randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { Versions } from "../../spec/versions.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreMissingFile } from "../../support/errors/failure.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { versions } from "../../support/versions.ts";
import type { LabFolders } from "../folders.ts";
import { labSettingsShape, type LabSettings } from "../../formats/lab-settings.ts";

/** The versions that a lab's machines were made with. */
export function readLabVersions({ parts }: Pick<LabSettings, "parts">): Versions {
  const apiServer = parts.images.find(({ repository }) => repository.endsWith("/kube-apiserver"));
  return { talos: parts.rootfs.version, kubernetes: apiServer?.tag ?? versions.kubernetes };
}

/** Each lab has its own token, stored in its settings, which only root can read. */
export function newToken(): LabSettings["token"] {
  return {
    id: "root@pam!castle",
    secret: randomUUID({ disableEntropyCache: true }) + randomBytes(4).toString("hex"),
  };
}

/** @throws CastleError lab/settings-broken */
export async function readSettings(folders: LabFolders): Promise<LabSettings | undefined> {
  const text = await readFile(folders.settings, "utf8").catch(ignoreMissingFile);
  if (text === undefined) return undefined;
  try {
    return labSettingsShape.parse(JSON.parse(text));
  } catch (cause) {
    throw new CastleError("lab/settings-broken", {
      message: `${folders.settings} is not a valid lab settings file`,
      hint: `castle lab down ${folders.lab} removes the lab and its machines' disks`,
      cause,
    });
  }
}

export async function writeSettings(folders: LabFolders, settings: LabSettings): Promise<void> {
  await writeFileAtomic(folders.settings, `${JSON.stringify(settings, undefined, 2)}\n`);
}
