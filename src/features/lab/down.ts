import type { HostContext } from "../../cluster/context/context.ts";
import { assertRoot, labExists, listMachinesOnDisk } from "../../cluster/hypervisor/lab.ts";
import { closeLab } from "../../lab/daemon/close.ts";
import { hasContent, hasDataDisks, pruneLab } from "../../lab/kept-data.ts";
import { runStep } from "../../support/journal/step.ts";
import { resolveLabFolders } from "./find-lab.ts";
import { describeLostClaims } from "./lost-claims.ts";

export interface LabDownOptions {
  readonly file: string;
  readonly dryRun: boolean;
  readonly keepDisks: boolean;
  readonly deleteVolumes: boolean;
}

export interface LabDownResult {
  readonly lab: string;
  /** All disks are kept. */
  readonly kept: boolean;
  readonly keptVolumes: boolean;
  /** Completes "This will …". Undefined if there is no such lab. */
  readonly what: string | undefined;
}

/**
 * Removes a lab with all processes, networks and files, except its data disks. `what` describes the change, and is
 * undefined if the lab does not exist.
 * @param confirm called if data would be lost; throws unless the user agrees
 */
export async function takeLabDown(
  context: HostContext,
  name: string | undefined,
  { file, dryRun, keepDisks, deleteVolumes }: LabDownOptions,
  confirm: (what: string) => Promise<void>,
): Promise<LabDownResult> {
  const folders = await resolveLabFolders(context, file, name);
  const { lab } = folders;
  if (!(await labExists(context, lab))) return { lab, kept: false, keptVolumes: false, what: undefined };
  assertRoot(context);
  const hasVolumes = await hasDataDisks(folders);
  const losses = [
    (await listMachinesOnDisk(folders)).length > 0 && "its machines and all data on their system disks",
    (await hasContent(folders)) && "its images and Git repositories",
    hasVolumes && deleteVolumes && "its data disks and all their volumes",
  ].filter((loss) => loss !== false);
  const isLossy = !keepDisks && losses.length > 0;
  const ages = isLossy ? await describeLostClaims(context, { lab, file, deleteVolumes }) : [];
  const change = `remove lab ${lab}${isLossy ? ` with ${losses.join(", ")}` : ""}`;
  const what = [change, ...ages.map((sentence) => sentence.slice(0, -1))].join(". ");
  const keptVolumes = hasVolumes && !deleteVolumes;
  const result = { lab, kept: keepDisks, keptVolumes, what };
  if (dryRun) return result;
  if (isLossy) await confirm(what);
  await runStep(context.report, { id: "lab", title: `Lab ${lab} removed` }, async () => {
    await closeLab({ folders, keepDisks: keepDisks || keptVolumes });
    if (keepDisks) return { detail: "disks kept" };
    if (keptVolumes) await pruneLab(folders, false);
    return { detail: keptVolumes ? "data disks kept" : "nothing left" };
  });
  return result;
}
