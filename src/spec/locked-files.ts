import { CastleError } from "../support/errors/castle-error.ts";
import { Secret } from "../support/secret.ts";
import type { Castle } from "./castle.ts";
import { parsePlaceholder, replacePlaceholders } from "./values.ts";

export interface LockedFile {
  readonly name: string;
  readonly bytes: Uint8Array<ArrayBuffer | SharedArrayBuffer>;
  readonly isMissing: boolean;
  readonly message: string;
  readonly hint: string;
}

/** The files that could not be decrypted, and the values that are not available. */
export function listLocked({ files }: Castle, { withAlerts = false } = {}): readonly LockedFile[] {
  return [...(files ?? [])].flatMap(([name, { bytes, locked, isForAlerts }]) => {
    if (locked === undefined || (isForAlerts && !withAlerts)) return [];
    return {
      name,
      bytes,
      isMissing: locked.isMissing === true,
      message: `${name} ${locked.problem}`,
      hint: parsePlaceholder(name) ? locked.hint : locked.hint.replace(/\bFILE\b/, () => name),
    };
  });
}

/** For everything that configures nodes or the platform. @throws CastleError secrets/unreadable, secrets/no-value */
export function assertUnlocked(castle: Castle): void {
  assertValuesSet(castle);
  const [first] = listLocked(castle);
  if (first !== undefined)
    throw new CastleError("secrets/unreadable", { message: first.message, hint: first.hint });
}

/** A value in a store that cannot be read here passes. @throws CastleError secrets/no-value */
export function assertValuesSet(castle: Castle): void {
  const [first, ...others] = listLocked(castle, { withAlerts: true }).filter(({ isMissing }) => isMissing);
  if (first === undefined) return;
  const more = others.length === 0 ? "" : `. Also missing: ${others.map(({ name }) => name).join(", ")}`;
  throw new CastleError("secrets/no-value", { message: `${first.message}${more}`, hint: first.hint });
}

/** An alert setting with its values. @throws CastleError secrets/unreadable, secrets/no-value */
export function expandValues(castle: Castle, written: Secret): Secret {
  const text = replacePlaceholders(written.reveal(), (placeholder) => {
    const file = castle.files?.get(placeholder);
    if (file === undefined) throw new Error(`expected ${placeholder} to be loaded`);
    if (file.locked === undefined) return file.text.reveal();
    const { problem, hint, isMissing } = file.locked;
    const code = isMissing ? "secrets/no-value" : "secrets/unreadable";
    throw new CastleError(code, { message: `${placeholder} ${problem}`, hint });
  });
  return new Secret(text.trim());
}
