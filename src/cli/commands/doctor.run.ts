import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { examineCastle, openStatusSources } from "../../features/status/examination.ts";
import { withRenderTools } from "../../cluster/context/render-tools.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { findOldVerification } from "../../features/doctor/checks/backup-age.ts";
import { diagnose, findUndiagnosed, listBlindSpots } from "../../features/doctor/diagnose.ts";
import type { DoctorInput } from "../../features/doctor/disease.ts";
import { createDoctorInput } from "../../features/doctor/doctor-input.ts";
import { examineCluster } from "../../features/doctor/examine/examine.ts";
import { diagnoseGhosts } from "../../features/ghosts/ghosts.ts";
import { judgeHealth } from "../../features/doctor/health.ts";
import type { LooseDocument, Manifest } from "../../manifests/read/objects/manifest.ts";
import { traceToPatches } from "../../manifests/read/repository/origins.ts";
import { type ReadPath, readPath } from "../../manifests/read/repository/read.ts";
import { putNetworkFirst } from "../../features/doctor/diseases/pod-network.ts";
import { findUnexplained } from "../../features/doctor/unexplained.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { scanForGhosts } from "../../features/ghosts/scan.ts";
import { mapLimit } from "../../support/map-limit.ts";
import { decodeText } from "../../support/decode-text.ts";
import { Secret } from "../../support/secret.ts";
import type { Context } from "../context.ts";
import { type Findings, formatFindings } from "../diagnosis-text.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { warnIfOutdated } from "../../cluster/context/current-secrets.ts";

interface DoctorFlags extends FileFlags, OutputFlags {
  readonly kubeconfig?: string;
  readonly offline: boolean;
}

export const runDoctor = createCommand(async (context, flags: DoctorFlags, ...paths: readonly string[]) => {
  const { read, diagnoses, unknown, blindSpots } = await collectFindings(context, flags, paths);
  const count = diagnoses.length;
  return {
    kind: "Diagnoses",
    data: { objects: read, diagnoses: [...diagnoses], unknown: [...unknown], blindSpots },
    text: formatFindings({ read, diagnoses, unknown, blindSpots }),
    exit: count === 0 && unknown.length === 0 ? 0 : 3,
  };
});

async function collectFindings(
  context: Context,
  { file, kubeconfig, offline }: DoctorFlags,
  paths: readonly string[],
): Promise<Findings> {
  if (paths.length > 0) return diagnosePaths(context, paths, offline);
  if (kubeconfig !== undefined) return diagnoseCluster(context, kubeconfig);
  const castleContext = await loadCastle(context, file);
  const sources = openStatusSources(castleContext);
  const [examination, { ghosts }] = await Promise.all([
    examineCastle(castleContext, { thorough: true, sources }),
    sources.then(scanForGhosts),
  ]);
  const { checks, healthy } = judgeHealth(examination);
  if (!healthy) await warnIfOutdated(castleContext);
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

/** @throws CastleError kubernetes/unreachable if no request succeeds */
async function diagnoseCluster(context: Context, kubeconfig: string): Promise<Findings> {
  const secret = new Secret(await readText(context, kubeconfig));
  const at = context.now();
  const api = new KubernetesApi(secret);
  const objects = await examineCluster(api, { at, thorough: true, signal: context.signal }).finally(() =>
    api.close(),
  );
  if (objects.silent === undefined) return diagnoseInput(createDoctorInput(objects, undefined, at));
  throw new CastleError("kubernetes/unreachable", {
    message: `${kubeconfig}: ${objects.silent}`,
    hint: `kubectl --kubeconfig ${kubeconfig} get nodes`,
  });
}

function diagnoseInput(input: DoctorInput): Findings {
  return {
    read: input.manifests.length + input.others.length,
    diagnoses: diagnose(input),
    unknown: findUndiagnosed(input),
    blindSpots: listBlindSpots(input),
  };
}

function readPaths(
  context: Context,
  paths: readonly string[],
  offline: boolean,
): Promise<readonly ReadPath[]> {
  return withRenderTools(context, { offline }, ({ kustomize, charts }) =>
    mapLimit(paths, 1, (path) =>
      readPath(path, context.cwd, kustomize, charts).catch((cause: unknown) => {
        if (cause instanceof CastleError) throw cause;
        throw new CastleError("command/usage", { message: `${path} cannot be read`, cause });
      }),
    ),
  );
}

/** Each path is checked separately, because two folders may contain copies of the same manifests. */
async function diagnosePaths(
  context: Context,
  paths: readonly string[],
  offline: boolean,
): Promise<Findings> {
  const read = await readPaths(context, paths, offline);
  const inputs = read.flatMap((one) => one.charts);
  const found = inputs.flatMap((input) => diagnose(input).map((one) => traceToPatches(one, input.manifests)));
  const diagnoses = [...read.flatMap((one) => one.diagnoses), ...found];
  const unread = [...new Set(read.flatMap((one) => one.unread))];
  return {
    read: new Set(inputs.flatMap(({ manifests, others }) => [...manifests, ...others]).map(objectKey)).size,
    // The same finding in several clusters is reported once.
    diagnoses: [...new Map(diagnoses.map((one) => [JSON.stringify(one), one])).values()],
    unknown: unread.map((reason) => ({ disease: "manifests", reason })),
    blindSpots: [...new Set(read.flatMap((one) => one.unseen))],
  };
}

async function readText(context: Context, file: string): Promise<string> {
  return readFile(resolve(context.cwd, file)).then(decodeText, (cause: unknown) => {
    throw new CastleError("command/usage", { message: `${file} cannot be read`, cause });
  });
}

/** Identifies an object in a file, which may be a List of several. */
function objectKey(read: Manifest | LooseDocument): string {
  return "kind" in read ? `${read.origin} ${read.kind} ${read.name}` : read.origin;
}
