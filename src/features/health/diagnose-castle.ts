import type { CastleContext } from "../../cluster/context/context.ts";
import { warnIfOutdated } from "../../cluster/secrets/current-secrets.ts";
import { findOldVerification } from "../../cluster/examination/checks/backup-age.ts";
import { diagnoseInput, type Findings } from "../doctor/diagnose-sources.ts";
import { putNetworkFirst } from "../../cluster/examination/rules/pod-network.ts";
import { createDoctorInput } from "../../cluster/examination/doctor-input.ts";
import { applyHealthRules, isHealthy } from "../../cluster/examination/health.ts";
import { findUnexplained } from "../../cluster/examination/unexplained.ts";
import { diagnoseGhosts } from "../ghosts/ghosts.ts";
import { scanForGhosts } from "../ghosts/scan.ts";
import { examineCastle, openStatusSources } from "../../cluster/examination/status/examine.ts";
import { explainMissingCredentials } from "../../cluster/examination/status/status.ts";

/** Runs the doctor's rules on the cluster of castle.yaml, and adds its ghosts and its failed health checks. */
export async function diagnoseCastle(context: CastleContext): Promise<Findings> {
  const sources = openStatusSources(context);
  const [missing] = explainMissingCredentials(await sources);
  if (missing !== undefined) {
    const { message, hint: fix } = missing;
    const finding = {
      disease: "credentials",
      severity: "critical",
      object: "Secret store",
      message,
      fix,
    } as const;
    return { read: 0, diagnoses: [{ ...finding, evidence: [] }], unknown: [], blindSpots: [] };
  }
  const [examination, { ghosts }] = await Promise.all([
    examineCastle(context, { thorough: true, sources }),
    sources.then(scanForGhosts),
  ]);
  const checks = applyHealthRules(examination);
  if (!isHealthy(checks)) await warnIfOutdated(context);
  const { objects } = examination;
  const findings = diagnoseInput(createDoctorInput(objects, examination));
  const diagnoses = [...diagnoseGhosts(ghosts), ...findings.diagnoses];
  const unanswered = checks.flatMap(({ id, unknown }) =>
    unknown === undefined ? [] : [{ disease: id, reason: unknown }],
  );
  return {
    ...findings,
    diagnoses: putNetworkFirst([...findUnexplained(checks, diagnoses), ...diagnoses]),
    unknown: [...unanswered, ...findings.unknown],
    blindSpots: [
      ...findings.blindSpots,
      ...checks.flatMap(({ note }) => note ?? []),
      ...findOldVerification(examination).map(({ message, hint }) => `${message}: ${hint}`),
    ],
  };
}
