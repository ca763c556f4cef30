import { basename } from "node:path";
import type { CastleContext } from "../../cluster/context/context.ts";
import { readBareSpec } from "../../cluster/config/spec-file.ts";
import {
  listHistory,
  recoverStore,
  rollBackStore,
  type StoreUpdate,
} from "../../features/secrets/history.ts";
import type { RecoverOptions } from "../../features/secrets/recover.ts";
import { confirm } from "../confirm.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { formatTable } from "../table.ts";

type HistoryFlags = FileFlags & OutputFlags & Pick<RecoverOptions, "from">;

export const showHistory = createCommand(async (host, { file, from }: HistoryFlags) => {
  const context = { ...host, ...(await readBareSpec(host, file)) };
  const versions = await listHistory(context, from);
  const rows = versions.map(({ id, at, state, changed }) => [
    id,
    at,
    state,
    changed.filter((name) => !name.startsWith("former-")).join(", "),
  ]);
  return createResult({
    kind: "SecretsHistory",
    data: { castle: context.castle.name, versions },
    text:
      rows.length === 0
        ? `The secrets of cluster ${context.castle.name} have no history yet`
        : [
            ...new Set(versions.flatMap(({ places }) => places)),
            formatTable([["VERSION", "STORED", "STATE", "CHANGED"], ...rows]),
          ].join("\n"),
  });
});

export const runRecover = createCommand(
  async (host, flags: HistoryFlags & Omit<RecoverOptions, "source">, source?: string) => {
    const context = { ...host, ...(await readBareSpec(host, flags.file)) };
    return formatUpdate(context, await recoverStore(context, { ...flags, source }));
  },
);

export const runRollback = createCommand(
  async (host, flags: HistoryFlags & YesFlags & { readonly dryRun: boolean }, ...words: string[]) => {
    const context = { ...host, ...(await readBareSpec(host, flags.file)) };
    const [id = "", ...names] = words;
    const update = await rollBackStore(context, { ...flags, id, names }, (what) =>
      confirm(host, flags.yes, what),
    );
    return formatUpdate(context, update);
  },
);

function formatUpdate({ castle }: CastleContext, result: StoreUpdate): ResultOf<"SecretsUpdated"> {
  const { store, entries, copies, dryRun } = result;
  const lines = [
    `${dryRun ? "This would update" : "Updated"} ${store}: ${entries.join(", ") || "no conflict remains"}`,
    ...copies.map((name) => `To read the value that is not used: castle secrets get ${name} FILE`),
    ...(dryRun || castle.secrets?.kind === "infisical"
      ? []
      : [`Next: git add ${basename(store)}, and commit it`]),
  ];
  return createResult({
    kind: "SecretsUpdated",
    data: { castle: castle.name, ...result },
    text: result.changed ? lines.join("\n") : `${store} needs no change`,
  });
}
