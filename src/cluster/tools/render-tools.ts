import { join } from "node:path";
import { HelmCharts } from "../../manifests/read/charts/helm-charts.ts";
import { KustomizeProgram } from "../../manifests/read/repository/kustomize-program.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { kubernetesReleases, versions } from "../../support/versions.ts";
import { type HostContext, resolvePaths } from "../context/context.ts";

interface RenderOptions {
  /** Downloads neither charts nor Helm. */
  readonly offline?: boolean | undefined;
  /** By default that of new clusters. */
  readonly kubernetesVersion?: string | undefined;
}

/** Each program is looked for at its first use. Temporary files are removed when `work` ends. */
export async function withRenderTools<T>(
  context: HostContext,
  options: RenderOptions,
  work: (tools: { kustomize: KustomizeProgram; charts: HelmCharts }) => Promise<T>,
): Promise<T> {
  const { env, signal } = context;
  const kustomize = new KustomizeProgram({ commands: () => listKustomizeCommands(context), env, signal });
  const charts = new HelmCharts({
    ...options,
    env,
    signal,
    kustomize,
    cache: join(resolvePaths(context).parts, "..", "charts"),
    provideHelm: async () => {
      const { openParts, provideProgram } = await import("./parts.ts");
      return options.offline === true ? openParts(context).resolve("helm") : provideProgram(context, "helm");
    },
  });
  try {
    return await work({ kustomize, charts });
  } finally {
    await Promise.all([charts.close(), kustomize.close()]);
  }
}

/** In order of preference. Downloads nothing. */
async function* listKustomizeCommands(context: HostContext): AsyncIterable<string> {
  yield* ["kustomize", "kubectl"];
  const { openParts } = await import("./parts.ts");
  for (const kubernetes of kubernetesReleases.toReversed()) {
    const part = await openParts(context, { ...versions, kubernetes })
      .resolve("kubectl")
      .catch(ignoreFailure);
    if (part !== undefined) yield part;
  }
}
