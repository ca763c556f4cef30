import { CastleError } from "../errors/castle-error.ts";
import type { Castle } from "./castle.ts";
import { parsePlaceholder } from "./values.ts";

/** The files that could not be decrypted, and the values that are not available. */
export function listLocked({ files }: Castle) {
  return [...(files ?? [])].flatMap(([name, { bytes, locked }]) =>
    locked === undefined
      ? []
      : [
          {
            name,
            bytes,
            isMissing: locked.isMissing === true,
            message: `${name} ${locked.problem}`,
            hint: parsePlaceholder(name) ? locked.hint : locked.hint.replace(/\bFILE\b/, () => name),
          },
        ],
  );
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
  const [first, ...others] = listLocked(castle).filter(({ isMissing }) => isMissing);
  if (first === undefined) return;
  const more = others.length === 0 ? "" : `. Also missing: ${others.map(({ name }) => name).join(", ")}`;
  throw new CastleError("secrets/no-value", { message: `${first.message}${more}`, hint: first.hint });
}
