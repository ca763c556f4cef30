import { type Report, runStep } from "../../support/journal/step.ts";
import type { Castle } from "../../spec/castle.ts";
import { getLiterals, listVariables } from "../../spec/values.ts";
import { Secret } from "../../support/secret.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import { literalsShape } from "../../formats/secrets/literal-placeholders.ts";
import type { SecretStore } from "./store.ts";
import { readReplaceableRecord } from "./record.ts";

export interface ValueRun {
  readonly castle: Castle;
  readonly store: SecretStore;
  readonly report: Report;
  readonly now: () => Date;
}

/** Saves the values that came from the environment, so that a rebuild or a restore does not need it. */
export async function saveValues(run: ValueRun): Promise<void> {
  await saveLiterals(run);
  const variables = listVariables(run.castle);
  if (variables.length === 0) return;
  await runStep(run.report, { id: "values", title: "Values read from the environment" }, async () => {
    for (const { name, text } of variables) await saveGivenSecret(run, `value-${name}`, text);
    return { detail: variables.map(({ name }) => name).join(", ") };
  });
}

/** The IDs of the strings whose placeholders stay text. Undefined: the nodes have to be asked. */
export function readLiterals(store: Pick<SecretStore, "get">): Promise<string[] | undefined> {
  return readReplaceableRecord(store, "literal-placeholders", literalsShape);
}

/** Records which placeholders stay text, so that later commands need no node to find out. */
export async function saveLiterals({ castle, store }: Pick<ValueRun, "castle" | "store">): Promise<void> {
  const literals = getLiterals(castle.files);
  if (literals !== undefined && (await readLiterals(store)) === undefined)
    await store.put({ "literal-placeholders": new Secret(JSON.stringify(literals.ids)) });
}

/** Stores a secret from the environment, and warns if it replaces another. */
export async function saveGivenSecret(run: ValueRun, name: SecretName, value: Secret): Promise<void> {
  const copy = await putWithCopy(run, name, value);
  if (copy === undefined) return;
  run.report({
    type: "warning",
    message: `An environment variable has replaced ${name} in ${run.store.description}`,
    hint: `to read the former value: castle secrets get ${copy} FILE`,
  });
}

/** @returns the name under which `castle secrets get` reads the replaced value, if there was one */
export async function putWithCopy(
  { store, now }: Pick<ValueRun, "store" | "now">,
  name: SecretName,
  value: Secret,
): Promise<string | undefined> {
  const former = await store.get(name);
  if (former === undefined || former.reveal() === value.reveal()) {
    await store.put({ [name]: value });
    return undefined;
  }
  const archived = await store.archiveValue?.(name);
  if (archived !== undefined) {
    await store.put({ [name]: value });
    return archived;
  }
  // Without a lasting history, as in some CI jobs, the store has to keep the copy.
  // A counter would clash between checkouts, and a hash would let a reader of the name test guesses.
  const time = now()
    .toISOString()
    .replaceAll(/[-:]|\.\d+/g, "");
  const base = `${name.replace(/^value-/, "")}-former-${time}`;
  let copy = base;
  for (let count = 2; (await store.get(`value-${copy}`)) !== undefined; count += 1) copy = `${base}-${count}`;
  // The copy comes first, because Infisical writes one entry at a time.
  await store.put({ [`value-${copy}`]: former, [name]: value });
  return copy;
}
