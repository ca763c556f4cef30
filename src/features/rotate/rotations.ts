import { CastleError } from "../../support/errors/castle-error.ts";
import { authorityRotations } from "./ca/rotation.ts";
import { ageIdentityRotation } from "./age-identity.ts";
import { gitRotation } from "./flux/git.ts";
import type { Rotation } from "./rotation.ts";
import { s3Rotation } from "./s3.ts";
import { sopsKeyRotation } from "./flux/sops-key.ts";
import { volumeBackupKeyRotation } from "./volume-backup-key.ts";

const ROTATIONS = new Map(
  Object.entries({
    ...authorityRotations,
    "age-identity": ageIdentityRotation,
    "volume-backup-key": volumeBackupKeyRotation,
    "sops-key": sopsKeyRotation,
    git: gitRotation,
    s3: s3Rotation,
  }),
);

/** @throws CastleError command/usage */
export function findRotation(credential: string): Rotation {
  const rotation = ROTATIONS.get(credential);
  if (rotation !== undefined) return rotation;
  throw new CastleError("command/usage", {
    message: `castle cannot rotate ${JSON.stringify(credential.slice(0, 40))}`,
    hint: `specify one of ${[...ROTATIONS.keys()].join(", ")}`,
  });
}
