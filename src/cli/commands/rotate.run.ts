import { loadCastle } from "../../context/spec-file.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { affectNodes, type Effect } from "../../lifecycle/effects.ts";
import { runChange } from "../../operations/change/run-change.ts";
import { findRotation } from "../../operations/rotate/rotations.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

interface RotateFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
  readonly timeout?: number;
}

/** @throws CastleError command/usage, lifecycle/needs-yes */
export const rotateCredential = createCommand(async (context, flags: RotateFlags, credential: string) => {
  const rotation = findRotation(credential);
  const castleContext = await loadCastle(context, flags.file);
  const castle = castleContext.castle.name;
  const planRotation = async (run?: CastleRun) => {
    const { steps, resumes, notes: advice } = await rotation.plan(castleContext, run);
    const what = `${resumes ? "finish the rotation of" : "rotate"} ${credential} of cluster ${castle}`;
    const effects: readonly Effect[] = steps.length === 0 ? [] : [{ kind: "rotate" }];
    const question = steps.length === 0 ? undefined : `${what} (${steps.join("; ")})`;
    return { steps, resumes, advice, what, effects, question, isEmpty: steps.length === 0 };
  };
  const { plan, done, result } = await runChange(castleContext, flags, {
    verb: "rotate",
    overwrite: rotation.changesPlatform ? false : undefined,
    effects: affectNodes("configure", rotation.needsAllNodes ? castleContext.castle.nodes : []),
    plan: planRotation,
    planWithoutLab: planRotation,
    apply: (run) => rotation.apply({ ...castleContext, report: run.report, signal: run.signal }, run),
  });
  const { steps, resumes, what } = plan;
  const notes = result ?? plan.advice;
  const list = steps.map((step, index) => `\n  ${index + 1}. ${step}`).join("");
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
