import { assertRoot, labExists, listMachinesOnDisk } from "../../../cluster/context/lab.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { runStep } from "../../../support/journal/step.ts";
import { closeLab } from "../../../lab/daemon/close.ts";
import { hasContent, hasDataDisks, pruneLab } from "../../../lab/kept-data.ts";
import { confirm } from "../../confirm.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../../flags.ts";
import { createCommand } from "../../output.ts";
import { resolveLabFolders } from "./labs.run.ts";

interface DownFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
  readonly keepDisks: boolean;
  readonly deleteVolumes: boolean;
}

/** Removes a lab with all processes, networks and files, except its data disks. Asks first if data would be lost. */
export const removeLab = createCommand(async (context, flags: DownFlags, name?: string) => {
  const { file, keepDisks, deleteVolumes, yes } = flags;
  if (keepDisks && deleteVolumes) {
    throw new CastleError("command/usage", {
      message: "--keep-disks and --delete-volumes cannot be used together",
      hint: "pass only one of them",
    });
  }
  const folders = await resolveLabFolders(context, file, name);
  const { lab } = folders;
  if (!(await labExists(context, lab))) {
    return {
      kind: "LabDown",
      data: { lab, kept: false, keptVolumes: false },
      text: `Lab ${lab} is already down`,
    };
  }
  assertRoot(context);
  const hasVolumes = await hasDataDisks(folders);
  const losses = [
    (await listMachinesOnDisk(folders)).length > 0 && "its machines and all data on their system disks",
    (await hasContent(folders)) && "its images and Git repositories",
    hasVolumes && deleteVolumes && "its data disks and all their volumes",
  ].filter((loss) => loss !== false);
  const isLossy = !keepDisks && losses.length > 0;
  const what = `remove lab ${lab}${isLossy ? ` with ${losses.join(", ")}` : ""}`;
  const keptVolumes = hasVolumes && !deleteVolumes;
  const data = { lab, kept: keepDisks, keptVolumes };
  if (flags.dryRun) return { kind: "LabDown", data: { ...data, dryRun: true }, text: `This would ${what}` };
  if (isLossy) await confirm(context, yes, what);
  await runStep(context.report, { id: "lab", title: `Lab ${lab} removed` }, async () => {
    await closeLab({ folders, keepDisks: keepDisks || keptVolumes });
    if (keepDisks) return { detail: "disks kept" };
    if (keptVolumes) await pruneLab(folders, false);
    return { detail: keptVolumes ? "data disks kept" : "nothing left" };
  });
  const volumes = keptVolumes ? `; castle lab down ${lab} --delete-volumes deletes its data disks` : "";
  const next = keepDisks ? `; castle lab up ${lab} starts the machines that were running` : volumes;
  return { kind: "LabDown", data, text: `Lab ${lab} is down${next}` };
});
