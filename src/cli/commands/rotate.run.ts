import { changeCastle, inspectCastle } from "../../operations/change/change-castle.ts";
import { authorityRotations } from "../../operations/rotate/authorities.ts";
import { keyRotations } from "../../operations/rotate/keys.ts";
import type { Rotation } from "../../operations/rotate/rotation.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { assertNoMaintenance, findMaintenance } from "../../lifecycle/infrastructure/maintenance.ts";
import { confirm } from "../confirm.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

interface RotateFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
  readonly timeout?: number;
}

const ROTATIONS = new Map(Object.entries({ ...authorityRotations, ...keyRotations }));

function findRotation(credential: string): Rotation {
  const rotation = ROTATIONS.get(credential);
  if (rotation !== undefined) return rotation;
  throw new CastleError("command/usage", {
    message: `castle cannot rotate ${JSON.stringify(credential.slice(0, 40))}`,
    hint: `specify one of ${[...ROTATIONS.keys()].join(", ")}`,
  });
}

/** @throws CastleError command/usage, lifecycle/needs-yes */
export const rotateCredential = createCommand(async (context, flags: RotateFlags, credential: string) => {
  const rotation = findRotation(credential);
  const castleContext = await loadCastle(context, flags.file);
  const castle = castleContext.castle.name;
  const { needsAllNodes } = rotation;
  const options = rotation.changesPlatform ? { overwrite: false } : {};
  const plan = await inspectCastle(castleContext, options, async (run) => {
    if (needsAllNodes && run !== undefined)
      assertNoMaintenance(await findMaintenance(run), `rotate ${credential}`);
    return rotation.plan(castleContext, run);
  });
  const { steps, resumes } = plan;
  const what = `${resumes ? "finish the rotation of" : "rotate"} ${credential} of cluster ${castle}`;
  const list = steps.map((step, index) => `\n  ${index + 1}. ${step}`).join("");
  const done = !flags.dryRun && steps.length > 0;
  if (done) await confirm(context, flags.yes, `${what} (${steps.join("; ")})`);
  const notes = done
    ? await changeCastle(
        castleContext,
        { verb: "rotate", timeout: flags.timeout, needsAllNodes, ...options },
        (run) => rotation.apply({ ...castleContext, report: run.report, signal: run.signal }, run),
      )
    : plan.notes;
  const planned = steps.length === 0 ? "Nothing to rotate" : `This would ${what}:${list}`;
  return {
    kind: "CredentialRotated",
    data: { castle, credential, done, resumes, steps, notes },
    text: [
      done ? `Rotated ${credential} of cluster ${castle}` : planned,
      ...notes.map((note) => `  - ${note}`),
    ].join("\n"),
  };
});
