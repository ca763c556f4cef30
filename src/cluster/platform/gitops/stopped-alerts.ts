import { findMovedFiles, type GeneratedFolder } from "../../../clients/git/generated-folder.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import type { TreeEntry } from "../../../clients/git/tree-entry.ts";
import {
  ALERTMANAGER_FILE,
  listAlertKeys,
  WEBHOOK_SETTING,
} from "../../../manifests/platform/monitoring/alertmanager.ts";
import { COMPONENT } from "../../../manifests/platform/monitoring/names.ts";
import type { Loss } from "../../infrastructure/agreement.ts";

const FILE = `${COMPONENT}/${ALERTMANAGER_FILE}`;

/**
 * The keys of castle.yaml that notify somebody according to the repository, and that this folder lacks. The repository is
 * current even if the checkout is outdated and the cluster is down.
 */
export async function findStoppedAlerts(
  repository: Repository,
  entries: readonly TreeEntry[],
  folder: GeneratedFolder,
): Promise<readonly string[]> {
  const file = `${folder.path}/${FILE}`;
  const { id } = entries.find(({ path }) => path === file) ?? findMovedFiles(folder, entries).get(file) ?? {};
  if (id === undefined) return [];
  const current = listAlertKeys((await repository.contents([id])).get(id)?.toString() ?? "");
  const wanted = listAlertKeys(new TextDecoder().decode(folder.files.get(FILE)));
  return current.filter((key) => !wanted.includes(key));
}

export function describeStoppedAlerts(keys: readonly string[]): Loss | undefined {
  if (keys.length === 0) return undefined;
  return {
    what: `stop the alerts of ${keys.join(" and ")}`,
    otherwise: "if this checkout is outdated, run git pull",
    // Scripts remove the webhook without --yes.
    onlyWarns: keys.every((key) => key === WEBHOOK_SETTING),
  };
}
