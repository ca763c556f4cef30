import { findMovedFiles, type GeneratedFolder } from "../../../gitops/generated-folder.ts";
import type { Repository } from "../../../gitops/repository.ts";
import type { TreeEntry } from "../../../gitops/tree-entry.ts";
import {
  ALERTMANAGER_FILE,
  listAlertKeys,
  WEBHOOK_SETTING,
} from "../../../platform/monitoring/alertmanager.ts";
import { COMPONENT } from "../../../platform/monitoring/names.ts";
import { requireAgreement } from "../../agreement.ts";
import type { CastleRun } from "../../castle-run.ts";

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

/**
 * Asks before alerts stop. The webhook alone only causes a warning, because scripts remove it without --yes.
 * @param command the command that agrees
 * @throws CastleError lifecycle/needs-yes
 */
export async function confirmStoppedAlerts(
  run: Pick<CastleRun, "confirm" | "platform" | "report">,
  keys: readonly string[],
  command?: string,
): Promise<void> {
  if (keys.length === 0) return;
  const what = `stop the alerts of ${keys.join(" and ")}`;
  if (run.platform?.overwrite === true || keys.every((key) => key === WEBHOOK_SETTING))
    run.report({ type: "warning", message: `This will ${what}` });
  else await requireAgreement(run, what, "if this checkout is outdated, run git pull", command);
}
