import { resolve } from "node:path";
import { translateError } from "../../manifests/read/charts/helm-errors.ts";
import { HelmProgram } from "../../manifests/read/charts/helm-program.ts";
import { ChartError } from "../../manifests/read/charts/inputs.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { hideValues } from "../../clients/kubernetes/helm.ts";
import { findBootstrap } from "../platform/pod-network/plan.ts";
import { CILIUM_CHART_PART } from "../../manifests/platform/cilium.ts";
import type { BootstrapChart } from "../../spec/castle.ts";
import type { Path } from "../../spec/problem.ts";
import { findCilium } from "../../spec/mistakes/cilium.ts";
import type { SpecWarning } from "../../spec/warnings.ts";
import { exists } from "../../support/exists.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { versions } from "../../support/versions.ts";
import type { CastleContext } from "../context/context.ts";
import { openCastleParts } from "../tools/parts.ts";
import { listLeaves } from "../../spec/config-tree.ts";

export interface ChartFinding extends SpecWarning {
  /** Where castle.yaml has the values, if the chart is certain to refuse them. */
  readonly problemPath?: Path;
}

/** Renders Cilium's chart with the cluster's values. Downloads nothing, and reports it if Helm or the chart is missing. */
export async function checkCiliumChart(context: CastleContext): Promise<ChartFinding | undefined> {
  const { castle, env, signal } = context;
  const cilium = findCilium(castle);
  const { chart } = findBootstrap(castle);
  if (cilium === undefined || chart === undefined || Object.keys(cilium.values).length === 0)
    return undefined;
  const path = await locateChart(context, chart);
  if (path === undefined)
    return castle.network.cni === "cilium" ? describeSkip("the chart is not installed", true) : undefined;
  const scratch = await openScratch("validate");
  try {
    const provideHelm = () => openCastleParts(context, castle).resolve("helm");
    const helm = new HelmProgram(
      { provideHelm, kubernetesVersion: castle.kubernetes.version, env, signal },
      scratch.path,
    );
    const release = { name: chart.release, namespace: chart.namespace, skipsCrds: true };
    const outcome = await helm.template(path, release, chart.values);
    if ("output" in outcome) return undefined;
    if (/ConfigMap \S+ not found/.test(outcome.error))
      return describeSkip("it reads a ConfigMap from the cluster", false);
    const error = chart.encrypted ? hideValues(outcome.error, cilium.values) : outcome.error;
    const run = { values: {}, lacksValues: false, usesLookup: false, hasSecrets: false };
    const { message, isRejected } = translateError(error, run);
    const reason = message.replace(
      /^Helm fails: (?:execution error at \(.*?\): |values don't meet the specifications .*? cilium: (?:- )?)?/,
      "",
    );
    // An adopted cluster runs already.
    const isCertain = isRejected && castle.nodes.every(({ adopted }) => adopted === undefined);
    return {
      id: "cilium-chart-refuses",
      message: `Cilium's chart refuses these values: ${reason}`,
      hint: "correct the values, or remove the ones that the message names",
      ...(isCertain && { problemPath: [...cilium.path, ...findNamedKeys(cilium.values, reason)] }),
    };
  } catch (error) {
    if (!(error instanceof ChartError)) throw error;
    const isMissing = error.message.startsWith("Helm is missing");
    return describeSkip(isMissing ? "Helm is not installed" : error.message, isMissing);
  } finally {
    await scratch.remove();
  }
}

function describeSkip(reason: string, isMissing: boolean): ChartFinding {
  return {
    id: "cilium-not-validated",
    message: `Cilium's values were not checked against its chart: ${reason}`,
    hint: `${isMissing ? "castle parts pull downloads it; " : ""}Helm checks them at the latest when it installs the chart`,
  };
}

/** A local chart, or the part if it has the wanted version. */
async function locateChart(context: CastleContext, { path, version }: BootstrapChart) {
  if (path !== undefined) {
    const absolute = resolve(context.folder, path);
    return (await exists(absolute)) ? absolute : undefined;
  }
  if (version?.replace(/^v/, "") !== versions.cilium.slice(1)) return undefined;
  return openCastleParts(context, context.castle).resolve(CILIUM_CHART_PART).catch(ignoreFailure);
}

/** The user's value that the message names first. */
function findNamedKeys(values: unknown, message: string): Path {
  const text = message.replaceAll("/", ".");
  const named = listLeaves(values).filter(({ path }) => text.includes(path.join(".")));
  return (
    named.toSorted((one, other) => text.indexOf(one.path.join(".")) - text.indexOf(other.path.join(".")))[0]
      ?.path ?? []
  );
}
