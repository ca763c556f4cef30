import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { parse } from "yaml";
import type { CastleContext, HostContext } from "../../cluster/context/context.ts";
import { withRenderTools } from "../../cluster/tools/render-tools.ts";
import { acknowledge, readTrailers } from "./acknowledge.ts";
import { compareTrees } from "./compare.ts";
import { type Trees, withTrees } from "./trees.ts";
import { runStep } from "../../support/journal/step.ts";
import { getAt } from "../../spec/config-tree.ts";
import { addLiveData, type ClusterAccess } from "./live-claims.ts";
import { findNodeRestarts } from "./node-restarts.ts";
import { mergeReports, type RepositoryDiff } from "./documents.ts";

export interface DiffOptions extends ClusterAccess {
  readonly accept?: readonly string[];
  readonly withNamespace?: readonly string[];
  readonly backup?: string;
  readonly from?: string;
  /** Milliseconds. */
  readonly timeout?: number;
  readonly installTools: boolean;
}

/** Predicts what the working tree changes in a cluster. @throws CastleError diff/…, and a rehearsal's errors */
export async function diffRepository(
  context: HostContext,
  base: string | undefined,
  options: DiffOptions,
): Promise<RepositoryDiff> {
  const rehearsed = options.rehearse ? await loadRehearsed(context, options.file) : undefined;
  return withTrees(context, base, async (trees) => {
    const { reports, ...found } =
      trees.changed.length === 0
        ? { reports: [], rehearsal: rehearsed && { skipped: "No file changed." } }
        : await examineChange(context, trees, options, rehearsed);
    const merged = mergeReports([...reports, { unrendered: trees.unrendered }]);
    const data = await addLiveData(context, trees, options, merged);
    const report = acknowledge({ ...merged, data }, [
      ...(options.accept ?? []),
      ...readTrailers(trees.messages),
    ]);
    return { base: trees.base, changedFiles: trees.changed.length, ...report, ...found };
  });
}

async function loadRehearsed(context: HostContext, file: string): Promise<CastleContext> {
  const { loadCastle, readSpecText } = await import("../../cluster/config/spec-file.ts");
  await readSpecText(
    context,
    file,
    "--rehearse needs it to restore the cluster's backup; specify it with -f FILE",
  );
  return loadCastle(context, file);
}

async function examineChange(
  context: HostContext,
  trees: Trees,
  options: DiffOptions,
  rehearsed: CastleContext | undefined,
) {
  const kubernetesVersion = await readKubernetesVersion(
    trees.findTrusted(resolve(context.cwd, options.file)),
  );
  return withRenderTools(context, { offline: options.offline, kubernetesVersion }, async (tools) => {
    const step = { id: "render", title: `Rendering ${trees.base.name} and the working tree` };
    const { report, clusters, earlier, nodes } = await runStep(context.report, step, async () => ({
      ...(await compareTrees(trees, tools)),
      nodes: await findNodeRestarts(context, trees),
      incomplete: false,
    }));
    const hasOwners = clusters.some(({ before, after }) => before.length + after.length > 0);
    const found = { reports: [nodes, report], hasOwners, ...(earlier.length > 0 && { earlier }) };
    if (rehearsed === undefined) return found;
    const { rehearseChange } = await import("./rehearse/rehearse-change.ts");
    const request = {
      ...options,
      trees,
      clusters,
      charts: tools.charts,
      namespaces: options.withNamespace ?? [],
    };
    return { ...found, rehearsal: await rehearseChange(rehearsed, request) };
  });
}

/** Reads only this key, because the command must work with any castle.yaml, or none. */
async function readKubernetesVersion(file: string | undefined): Promise<string | undefined> {
  if (file === undefined) return undefined;
  const version = await readFile(file, "utf8")
    .then((text) => getAt(parse(text, { logLevel: "error" }), "kubernetes.version"))
    .catch(() => undefined);
  return typeof version === "string" && /^v\d+\.\d+\.\d+$/.test(version) ? version : undefined;
}
