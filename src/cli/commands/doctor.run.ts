import { loadCastle } from "../../cluster/config/spec-file.ts";
import { diagnoseCluster, diagnosePaths, type Findings } from "../../features/doctor/diagnose-sources.ts";
import { diagnoseCastle } from "../../features/health/diagnose-castle.ts";
import { approveReportFile, writeReport } from "../../features/report/write-report.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Context } from "../context.ts";
import { createResult } from "../create-result.ts";
import { formatFindings } from "../finding-text.ts";
import { createCommand } from "../output.ts";
import { quoteStrings } from "./diff-text.ts";
import type { DoctorFlags } from "./doctor.ts";

export const runDoctor = createCommand(async (context, flags: DoctorFlags, ...paths: readonly string[]) => {
  if (flags.report !== undefined) return runReport(context, flags, flags.report, paths);
  const { read, diagnoses, unknown, blindSpots } = quoteStrings(await collectFindings(context, flags, paths));
  const count = diagnoses.length;
  return createResult({
    kind: "Diagnoses",
    data: { objects: read, diagnoses: [...diagnoses], unknown: [...unknown], blindSpots },
    text: formatFindings({ read, diagnoses, unknown, blindSpots }),
    exit: count === 0 && unknown.length === 0 ? 0 : 3,
  });
});

async function runReport(context: Context, flags: DoctorFlags, name: string, paths: readonly string[]) {
  if (paths.length > 0 || flags.kubeconfig !== undefined) {
    const message = "--report is for the cluster in castle.yaml";
    throw new CastleError("command/usage", { message, hint: "use it without PATH and --kubeconfig" });
  }
  const file = await approveReportFile(context, name);
  const hasFailure = await writeReport(await loadCastle(context, flags.file), file);
  const text = `Wrote ${name}${hasFailure ? "" : ", but no failed command is recorded"}. Nothing was sent. Read it before you share it.`;
  return createResult({
    kind: "ReportWritten",
    data: { file: file.path, hasFailure },
    text,
    isVerbatim: true,
  });
}

async function collectFindings(
  context: Context,
  { file, kubeconfig, offline }: DoctorFlags,
  paths: readonly string[],
): Promise<Findings> {
  if (paths.length > 0) return diagnosePaths(context, paths, offline);
  if (kubeconfig !== undefined) return diagnoseCluster(context, kubeconfig);
  return diagnoseCastle(await loadCastle(context, file));
}
