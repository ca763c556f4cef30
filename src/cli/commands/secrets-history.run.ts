import { basename } from "node:path";
import type { CastleContext } from "../../cluster/context/context.ts";
import { fetchSecrets, warnIfOutdated } from "../../cluster/context/current-secrets.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { readBareSpec } from "../../cluster/context/spec-file.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { castleHome } from "../../cluster/infrastructure/home.ts";
import { withLocalLock } from "../../cluster/change/lock/local-lock.ts";
import {
  assertRecovered,
  planRollback,
  readCurrentVersion,
  type RecoverOptions,
  recoverSecrets,
} from "../../features/secrets/recover.ts";
import { readSavedVersions, type SavedVersion } from "../../features/secrets/versions.ts";
import { EMPTY, isSameCluster, listChanged, type Version } from "../../clients/secrets/version.ts";
import { confirm } from "../confirm.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { formatTable } from "../table.ts";

type HistoryFlags = FileFlags & OutputFlags & Pick<RecoverOptions, "from">;

export const listHistory = createCommand(async (host, { file, from }: HistoryFlags) => {
  const context = { ...host, ...(await readBareSpec(host, file)) };
  // The history matters most when the store cannot be read.
  const current = (await readCurrentVersion(context).catch(ignoreFailure)) ?? EMPTY;
  const saved = await readSavedVersions(context, current, from);
  const versions = saved.map((one, index) => ({
    id: one.id,
    at: one.at,
    state: describeState(one, current),
    changed: listChanges(one, saved.slice(index + 1)),
    places: one.places,
  }));
  const rows = versions.map(({ id, at, state, changed }) => [
    id,
    at,
    state,
    changed.filter((name) => !name.startsWith("former-")).join(", "),
  ]);
  return {
    kind: "SecretsHistory",
    data: { castle: context.castle.name, versions },
    text:
      rows.length === 0
        ? `The secrets of cluster ${context.castle.name} have no history yet`
        : [
            ...new Set(saved.flatMap(({ places }) => places)),
            formatTable([["VERSION", "STORED", "STATE", "CHANGED"], ...rows]),
          ].join("\n"),
  };
});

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

export const recoverStore = createCommand(
  async (host, flags: HistoryFlags & Omit<RecoverOptions, "source">, source?: string) => {
    const context = { ...host, ...(await readBareSpec(host, flags.file)) };
    const recover = () => recoverSecrets(context, { ...flags, source });
    const recovered = await (flags.dryRun ? recover() : withStoreLock(context, "secrets recover", recover));
    if (!recovered.changed) await assertRecovered(context, flags.from);
    else if (!flags.dryRun) await warnIfOutdated(context);
    return formatUpdate(context, { ...recovered, dryRun: flags.dryRun });
  },
);

export const rollBackStore = createCommand(
  async (
    host,
    { file, from, yes, dryRun }: HistoryFlags & YesFlags & { readonly dryRun: boolean },
    ...words: string[]
  ) => {
    const context = { ...host, ...(await readBareSpec(host, file)) };
    const [id = "", ...names] = words;
    await fetchSecrets(context);
    const { entries, values } = await planRollback(context, id, names, from);
    if (!dryRun && entries.length > 0) {
      await confirm(
        host,
        yes,
        `give ${entries.join(", ")} the values of version ${id}, even those that a rotation has revoked`,
      );
      await withStoreLock(context, "secrets rollback", () => openSecretStore(context).put(values));
    }
    return formatUpdate(context, { changed: entries.length > 0, entries, copies: [], dryRun });
  },
);

async function withStoreLock<T>(
  { castle, folder }: CastleContext,
  verb: string,
  work: () => Promise<T>,
): Promise<T> {
  return withLocalLock((await castleHome(folder, castle.name)).lock, verb, work);
}

type Update = ResultOf<"SecretsUpdated">;

function formatUpdate(context: CastleContext, result: Omit<Update["data"], "castle" | "store">): Update {
  const { entries, copies, dryRun } = result;
  const { castle } = context;
  const store = openSecretStore(context).description;
  const lines = [
    `${dryRun ? "This would update" : "Updated"} ${store}: ${entries.join(", ") || "no conflict remains"}`,
    ...copies.map((name) => `To read the value that is not used: castle secrets get ${name} FILE`),
    ...(dryRun || castle.secrets?.kind === "infisical"
      ? []
      : [`Next: git add ${basename(store)}, and commit it`]),
  ];
  return {
    kind: "SecretsUpdated",
    data: { castle: castle.name, store, ...result },
    text: result.changed ? lines.join("\n") : `${store} needs no change`,
  };
}
