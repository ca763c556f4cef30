import { CastleError } from "../../errors/castle-error.ts";
import { authorityRotations } from "./authorities.ts";
import { keyRotations } from "./keys.ts";
import type { Rotation } from "./rotation.ts";

const ROTATIONS = new Map(Object.entries({ ...authorityRotations, ...keyRotations }));

/** @throws CastleError command/usage */
export function findRotation(credential: string): Rotation {
  const rotation = ROTATIONS.get(credential);
  if (rotation !== undefined) return rotation;
  throw new CastleError("command/usage", {
    message: `castle cannot rotate ${JSON.stringify(credential.slice(0, 40))}`,
    hint: `specify one of ${[...ROTATIONS.keys()].join(", ")}`,
  });
}
