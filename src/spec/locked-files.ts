import { CastleError } from "../errors/castle-error.ts";
import type { Castle } from "./castle.ts";

/** The files that could not be decrypted. Their content is missing from the cluster. */
export function listLocked({ files }: Castle) {
  return [...(files ?? [])].flatMap(([name, { bytes, locked }]) =>
    locked === undefined
      ? []
      : [
          {
            name,
            bytes,
            message: `${name} ${locked.problem}`,
            hint: locked.hint.replace(/\bFILE\b/, () => name),
          },
        ],
  );
}

/** For everything that configures nodes or the platform. @throws CastleError secrets/unreadable */
export function assertUnlocked(castle: Castle): void {
  const [first] = listLocked(castle);
  if (first !== undefined)
    throw new CastleError("secrets/unreadable", { message: first.message, hint: first.hint });
}
