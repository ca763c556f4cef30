import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { BootstrapChart } from "../../spec/castle.ts";
import { run } from "../../support/run.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import type { Secret } from "../../support/secret.ts";
import type { KubernetesApi } from "./api.ts";
import { Secrets } from "./model/core.ts";
import { objectPath } from "./model/kind.ts";
import { listMetadata } from "./model/read.ts";

interface Helm {
  readonly program: string;
  readonly kubeconfig: Secret;
  /** Where its temporary files go. */
  readonly folder: string;
  /** Hosts of registries without TLS. */
  readonly insecureRegistries: readonly string[];
  /** Milliseconds. */
  readonly timeout: number;
  readonly signal: AbortSignal;
}

/** They would win over the kubeconfig, or store the release where Flux does not look. */
const IGNORED_VARIABLES = [
  "DRIVER",
  "KUBEAPISERVER",
  "KUBEASGROUPS",
  "KUBEASUSER",
  "KUBECAFILE",
  "KUBECONTEXT",
  "KUBETLS_SERVER_NAME",
  "KUBETOKEN",
];
const API_AWAY =
  /cluster unreachable|connection (?:refused|reset|lost)|etcdserver: (?:leader|request timed|no leader|rpc not)|": (?:unexpected )?EOF|unable to handle the request|failed calling webhook/;

/**
 * Installs or upgrades a release, and does not wait for its pods.
 * @throws CastleError kubernetes/helm-failed, kubernetes/unreachable
 */
export async function installRelease(helm: Helm, chart: BootstrapChart): Promise<void> {
  const scratch = await openScratch("helm", helm.folder);
  try {
    const inScratch = { ...helm, folder: scratch.path };
    const path = chart.path ?? (await pullChart(inScratch, chart));
    await writeFile(join(scratch.path, "kubeconfig"), helm.kubeconfig.reveal(), { mode: 0o600 });
    // With server-side apply, Helm would stay an owner of fields that Flux later wants to remove.
    const flags = ["--install", "--server-side=false", "--reset-values", "--values=-"];
    const args = ["upgrade", chart.release, path, `--namespace=${chart.namespace}`, ...flags];
    const failure = await runHelm(inScratch, args, JSON.stringify(chart.values));
    if (failure === undefined) return;
    throw new CastleError(API_AWAY.test(failure) ? "kubernetes/unreachable" : "kubernetes/helm-failed", {
      message: `Helm cannot install ${chart.release}: ${chart.encrypted ? hideValues(failure, chart.values) : failure}`,
      hint: "correct the chart's values in castle.yaml, or list manifests with missing CustomResourceDefinitions before it; then run castle up",
    });
  } finally {
    await scratch.remove();
  }
}

async function pullChart(helm: Helm, { name, repository = "", version }: BootstrapChart): Promise<string> {
  const folder = join(helm.folder, "chart");
  await mkdir(folder);
  const isPlain = helm.insecureRegistries.includes(repository.split("/")[2] ?? "");
  const source = repository.startsWith("oci:")
    ? [`${repository.replace(/\/$/, "")}/${name}`, `--plain-http=${isPlain}`]
    : [name, `--repo=${repository}`];
  const failure = await runHelm(helm, ["pull", ...source, `--version=${version}`, `--destination=${folder}`]);
  if (failure === undefined) return join(folder, ...(await readdir(folder)));
  throw new CastleError("kubernetes/helm-failed", {
    message: `Helm cannot download ${name} ${version} from ${repository}: ${failure}`,
    hint: "correct the chart in castle.yaml, or download the chart and set its path; then run castle up",
  });
}

/** @returns Helm's error, if any */
async function runHelm(
  { program, folder, timeout, signal }: Helm,
  args: readonly string[],
  input = "",
): Promise<string | undefined> {
  const env = {
    ...Object.fromEntries(IGNORED_VARIABLES.map((name) => [`HELM_${name}`, ""])),
    HELM_CACHE_HOME: folder,
    HELM_CONFIG_HOME: folder,
    HELM_DATA_HOME: folder,
    KUBECACHEDIR: folder,
    KUBECONFIG: join(folder, "kubeconfig"),
    // castle reaches the cluster without a proxy.
    ...(args[0] === "pull" ? {} : { NO_PROXY: "*" }),
  };
  const { exitCode, stderr } = await run(program, args, {
    cwd: folder,
    env,
    input,
    timeout,
    signal,
    accept: [1],
  });
  return exitCode === 0 ? undefined : stderr.replace(/^[^]*?^Error: /m, "").trim();
}

/** Shorter values are also parts of ordinary words. */
const MIN_SECRET_LENGTH = 4;

/** Longer values go first, because a shorter one may be part of them. Templates often change the case. */
export function hideValues(text: string, value: unknown): string {
  return listSecretTexts(value)
    .filter(({ length }) => length >= MIN_SECRET_LENGTH && length <= text.length)
    .toSorted((one, other) => other.length - one.length)
    .reduce(
      (rest, secret) => rest.replaceAll(new RegExp(secret.replaceAll(/\W/g, "\\$&"), "gi"), "***"),
      text,
    );
}

function listSecretTexts(value: unknown): readonly string[] {
  if (typeof value === "object") return Object.values(value ?? {}).flatMap(listSecretTexts);
  if (typeof value !== "string" && typeof value !== "number") return [];
  return [...String(value).split("\n"), Buffer.from(String(value)).toString("base64")];
}

export interface HelmRevision {
  readonly status: string;
  readonly version: number;
  readonly path: string;
}

/** The newest revision of a release, with the path of its Secret. */
export async function readRevision(
  api: KubernetesApi,
  { release, namespace }: BootstrapChart,
  signal: AbortSignal,
): Promise<HelmRevision | undefined> {
  const secrets = await listMetadata(api, Secrets, {
    namespace,
    labelSelector: `owner=helm,name=${release}`,
    signal,
  });
  return secrets
    .map(({ metadata: { name, labels } }) => ({
      status: labels["status"] ?? "",
      version: Number(labels["version"]),
      path: objectPath(Secrets, { namespace, name }),
    }))
    .sort((one, other) => other.version - one.version)[0];
}
