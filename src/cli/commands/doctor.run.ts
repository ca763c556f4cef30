import { loadCastle } from "../../cluster/context/spec-file.ts";
import { diagnoseCluster, diagnosePaths, type Findings } from "../../features/doctor/diagnose-sources.ts";
import { diagnoseCastle } from "../../features/health/diagnose-castle.ts";
import type { Context } from "../context.ts";
import { createResult } from "../create-result.ts";
import { formatFindings } from "../finding-text.ts";
import { createCommand } from "../output.ts";
import { quoteStrings } from "./diff-text.ts";
import type { DoctorFlags } from "./doctor.ts";

export const runDoctor = createCommand(async (context, flags: DoctorFlags, ...paths: readonly string[]) => {
  const { read, diagnoses, unknown, blindSpots } = quoteStrings(await collectFindings(context, flags, paths));
  const count = diagnoses.length;
  return createResult({
    kind: "Diagnoses",
    data: { objects: read, diagnoses: [...diagnoses], unknown: [...unknown], blindSpots },
    text: formatFindings({ read, diagnoses, unknown, blindSpots }),
    exit: count === 0 && unknown.length === 0 ? 0 : 3,
  });
});

async function collectFindings(
  context: Context,
  { file, kubeconfig, offline }: DoctorFlags,
  paths: readonly string[],
): Promise<Findings> {
  if (paths.length > 0) return diagnosePaths(context, paths, offline);
  if (kubeconfig !== undefined) return diagnoseCluster(context, kubeconfig);
  return diagnoseCastle(await loadCastle(context, file));
}
