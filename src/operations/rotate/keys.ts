import { ageIdentityRotation } from "./age-identity.ts";
import { gitRotation } from "./git.ts";
import type { Rotation } from "./rotation.ts";
import { s3Rotation } from "./s3.ts";
import { sopsKeyRotation } from "./sops-key.ts";
import { volumeBackupKeyRotation } from "./volume-backup-key.ts";

export const keyRotations: Readonly<Record<string, Rotation>> = {
  "age-identity": ageIdentityRotation,
  "volume-backup-key": volumeBackupKeyRotation,
  "sops-key": sopsKeyRotation,
  git: gitRotation,
  s3: s3Rotation,
};
