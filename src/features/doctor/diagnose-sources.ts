import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import pMap from "p-map";
import { withApi } from "../../clients/kubernetes/api.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import { withRenderTools } from "../../cluster/tools/render-tools.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";
import type { LooseDocument, Manifest } from "../../manifests/read/objects/manifest.ts";
import { traceToPatches } from "../../manifests/read/repository/origins.ts";
import { type ReadPath, readPath } from "../../manifests/read/repository/read.ts";
import { decodeText } from "../../support/decode-text.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import { diagnoseAll, listBlindSpots } from "../../cluster/examination/diagnose.ts";
import type { DoctorInput } from "../../cluster/examination/rule.ts";
import { createDoctorInput } from "../../cluster/examination/doctor-input.ts";
import { examineCluster } from "../../cluster/examination/examine/examine.ts";
import type { Undiagnosed } from "../../cluster/examination/documents.ts";

export interface Findings {
  /** The number of objects read. */
  readonly read: number;
  readonly diagnoses: readonly RuleFinding[];
  readonly unknown: readonly Undiagnosed[];
  readonly blindSpots: readonly string[];
}

/** Examines any cluster through its Kubernetes API. @throws CastleError kubernetes/unreachable if no request succeeds */
export async function diagnoseCluster(context: HostContext, kubeconfig: string): Promise<Findings> {
  const secret = new Secret(await readText(context, kubeconfig));
  const at = context.now();
  const objects = await withApi(secret, (api) =>
    examineCluster(api, { at, thorough: true, signal: context.signal }),
  );
  if (objects.unreachable === undefined) return diagnoseInput(createDoctorInput(objects, undefined, at));
  throw new CastleError("kubernetes/unreachable", {
    message: `${kubeconfig}: ${objects.unreachable}`,
    hint: `kubectl --kubeconfig ${kubeconfig} get nodes`,
  });
}

export function diagnoseInput(input: DoctorInput): Findings {
  return {
    read: input.manifests.length + input.others.length,
    ...diagnoseAll(input),
    blindSpots: listBlindSpots(input),
  };
}

function readPaths(
  context: HostContext,
  paths: readonly string[],
  offline: boolean,
): Promise<readonly ReadPath[]> {
  return withRenderTools(context, { offline }, ({ kustomize, charts }) =>
    pMap(
      paths,
      (path) =>
        readPath(path, context.cwd, kustomize, charts).catch((cause: unknown) => {
          if (cause instanceof CastleError) throw cause;
          throw new CastleError("command/usage", { message: `${path} cannot be read`, cause });
        }),
      { concurrency: 1 },
    ),
  );
}

/** Each path is checked separately, because two folders may contain copies of the same manifests. */
export async function diagnosePaths(
  context: HostContext,
  paths: readonly string[],
  offline: boolean,
): Promise<Findings> {
  const read = await readPaths(context, paths, offline);
  const inputs = read.flatMap((one) => one.charts);
  const found = inputs.flatMap((input) =>
    diagnoseAll(input).diagnoses.map((one) => traceToPatches(one, input.manifests)),
  );
  const diagnoses = [...read.flatMap((one) => one.diagnoses), ...found];
  const unread = new Set(read.flatMap((one) => one.unread));
  const unseen = new Set(read.flatMap((one) => one.unseen));
  const objects = new Set(
    inputs.flatMap(({ manifests, others }) => [...manifests, ...others]).map(objectKey),
  );
  if (objects.size + diagnoses.length + unread.size + unseen.size === 0)
    unread.add(`found nothing to check in ${paths.join(", ")}; specify a path with Kubernetes manifests`);
  return {
    read: objects.size,
    // The same finding in several clusters is reported once.
    diagnoses: [...new Map(diagnoses.map((one) => [JSON.stringify(one), one])).values()],
    unknown: [...unread].map((reason) => ({ disease: "manifests", reason })),
    blindSpots: [...unseen],
  };
}

async function readText(context: HostContext, file: string): Promise<string> {
  return readFile(resolve(context.cwd, file)).then(decodeText, (cause: unknown) => {
    throw new CastleError("command/usage", { message: `${file} cannot be read`, cause });
  });
}

/** Identifies an object in a file, which may be a List of several. */
function objectKey(read: Manifest | LooseDocument): string {
  return "kind" in read ? `${read.origin} ${read.kind} ${read.name}` : read.origin;
}
