import { type LabDownOptions, takeLabDown } from "../../../features/lab/down.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { confirm } from "../../confirm.ts";
import { createResult } from "../../create-result.ts";
import type { OutputFlags, YesFlags } from "../../flags.ts";
import { createCommand } from "../../output.ts";

interface DownFlags extends LabDownOptions, OutputFlags, YesFlags {}

export const removeLab = createCommand(async (context, flags: DownFlags, name?: string) => {
  const { keepDisks, deleteVolumes, yes } = flags;
  if (keepDisks && deleteVolumes) {
    throw new CastleError("command/usage", {
      message: "--keep-disks and --delete-volumes cannot be used together",
      hint: "pass only one of them",
    });
  }
  const { what, ...data } = await takeLabDown(context, name, flags, (change) =>
    confirm(context, yes, change),
  );
  const { lab, keptVolumes } = data;
  if (what === undefined) return createResult({ kind: "LabDown", data, text: `Lab ${lab} is already down` });
  if (flags.dryRun)
    return createResult({ kind: "LabDown", data: { ...data, dryRun: true }, text: `This would ${what}` });
  const volumes = keptVolumes ? `; castle lab down ${lab} --delete-volumes deletes its data disks` : "";
  const next = keepDisks ? `; castle lab up ${lab} starts the machines that were running` : volumes;
  return createResult({ kind: "LabDown", data, text: `Lab ${lab} is down${next}` });
});
