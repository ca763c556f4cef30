import type { Castle } from "../spec/castle.ts";
import { parsePlaceholder } from "../spec/values.ts";
import type { SecretStore } from "./store.ts";

/** Saves the values that came from the environment, so that a rebuild or a restore does not need it. */
export async function saveValues({ files }: Castle, store: SecretStore): Promise<void> {
  const values = [...(files ?? [])].flatMap(([placeholder, { text, isFromEnvironment }]) =>
    isFromEnvironment ? [[`value-${parsePlaceholder(placeholder)?.name}`, text] as const] : [],
  );
  if (values.length > 0) await store.put(Object.fromEntries(values));
}
