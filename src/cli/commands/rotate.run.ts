import { loadCastle } from "../../cluster/config/spec-file.ts";
import { findRotation } from "../../features/rotate/rotations.ts";
import { createResult } from "../create-result.ts";
import { createCommand } from "../output.ts";
import { runRotate } from "../../features/rotate/run-rotate.ts";
import type { RotateFlags } from "./rotate.ts";

/** @throws CastleError command/usage, lifecycle/needs-yes */
export const rotateCredential = createCommand(async (context, flags: RotateFlags, credential: string) => {
  // A wrong name is reported even without a castle.yaml.
  findRotation(credential);
  const castleContext = await loadCastle(context, flags.file);
  const castle = castleContext.castle.name;
  const { plan, done, result } = await runRotate(castleContext, flags, credential);
  const { steps, resumes, what } = plan;
  const notes = result ?? plan.advice;
  const list = steps.map((step, index) => `\n  ${index + 1}. ${step}`).join("");
  const planned = steps.length === 0 ? "Nothing to rotate" : `This would ${what}:${list}`;
  return createResult({
    kind: "CredentialRotated",
    data: { castle, credential, done, resumes, steps, notes },
    text: [
      done ? `Rotated ${credential} of cluster ${castle}` : planned,
      ...notes.map((note) => `  - ${note}`),
    ].join("\n"),
  });
});
