import { REPAIR_GUIDE } from "../../clients/secrets/record.ts";
import { EMPTY, isSameCluster, listChanged } from "../../clients/secrets/version.ts";
import type { Version } from "../../formats/secrets/store-file.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { fetchSecrets, warnIfOutdated } from "../../cluster/secrets/current-secrets.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import {
  assertRecovered,
  planRollback,
  readCurrentVersion,
  type RecoverOptions,
  recoverSecrets,
  type Recovered,
} from "./recover.ts";
import { withStoreLock } from "./store-lock.ts";
import { readSavedVersions, type SavedVersion } from "./versions.ts";

export interface HistoryEntry {
  readonly id: string;
  readonly at: string;
  readonly state: "current" | "saved" | "other origin" | "other cluster" | "unreadable";
  readonly changed: readonly string[];
  readonly places: readonly string[];
}

/** The saved versions of the store, newest first, each with the entries that it changed. */
export async function listHistory(
  context: CastleContext,
  from: string | undefined,
): Promise<readonly HistoryEntry[]> {
  // The history matters most when the store cannot be read.
  const current = (await readCurrentVersion(context).catch(ignoreFailure)) ?? EMPTY;
  const saved = await readSavedVersions(context, current, from);
  return saved.map((one, index) => ({
    id: one.id,
    at: one.at,
    state: describeState(one, current),
    changed: listChanges(one, saved.slice(index + 1)),
    places: one.places,
  }));
}

function describeState({ version, isOwnOrigin }: SavedVersion, current: Version) {
  if (version === undefined) return "unreadable" as const;
  if (!isSameCluster(version, current)) return "other cluster" as const;
  if (!isOwnOrigin) return "other origin" as const;
  const isEqual = listChanged(version, current).length + listChanged(current, version).length === 0;
  return isEqual ? ("current" as const) : ("saved" as const);
}

function listChanges({ version }: SavedVersion, older: readonly SavedVersion[]): readonly string[] {
  if (version === undefined) return [];
  const { ancestors } = version;
  const parent = older.find((one) =>
    ancestors.length > 0 ? ancestors.includes(one.id) : one.version && isSameCluster(one.version, version),
  );
  return listChanged(parent?.version ?? EMPTY, version);
}

/** Runs `recoverSecrets` under the lock, and then checks whether the store is current. */
export async function recoverStore(context: CastleContext, options: RecoverOptions): Promise<StoreUpdate> {
  const { dryRun } = options;
  const recover = () => recoverSecrets(context, options);
  const recovered = await (dryRun ? recover() : withStoreLock(context, "secrets recover", recover));
  if (!recovered.changed) await assertRecovered(context, options.from);
  else if (!dryRun) await warnIfOutdated(context);
  return { store: openSecretStore(context).description, ...recovered, dryRun };
}

interface RollbackRequest extends Pick<RecoverOptions, "from" | "dryRun"> {
  /** The ID of the version. */
  readonly id: string;
  /** If empty, all entries of that version. */
  readonly names: readonly string[];
}

/**
 * Gives entries the values of an earlier version.
 * @param confirm throws unless the user agrees
 */
export async function rollBackStore(
  context: CastleContext,
  { id, names, from, dryRun }: RollbackRequest,
  confirm: (what: string) => Promise<void>,
): Promise<StoreUpdate> {
  await fetchSecrets(context);
  const { entries, cleared, values } = await planRollback(context, id, names, from);
  if (cleared.length > 0) {
    context.report({
      type: "warning",
      message: `This clears ${cleared.join(", ")}, which version ${id} does not have`,
      hint: `for the consequences, see ${REPAIR_GUIDE}`,
    });
  }
  const store = openSecretStore(context);
  if (!dryRun && entries.length > 0) {
    await confirm(
      `give ${entries.join(", ")} the values of version ${id}, even those that a rotation has revoked`,
    );
    await withStoreLock(context, "secrets rollback", () => store.put(values));
  }
  return { store: store.description, changed: entries.length > 0, entries, copies: [], dryRun };
}

export interface StoreUpdate extends Recovered {
  readonly store: string;
  readonly dryRun: boolean;
}
