import { sep, resolve } from "node:path";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { parseJson } from "../../support/json.ts";
import { run } from "../../support/run.ts";
import type { KubeconfigLocation } from "./flatten-kubeconfig.ts";

const apiVersion = z.enum(["client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1"]);
const execShape = z.object({
  apiVersion,
  command: z.string().min(1),
  args: z.array(z.string()).nullish(),
  env: z.array(z.object({ name: z.string(), value: z.string() })).nullish(),
  installHint: z.string().nullish(),
  provideClusterInfo: z.boolean().nullish(),
  interactiveMode: z.enum(["Never", "IfAvailable", "Always"]).nullish(),
});
type Exec = z.infer<typeof execShape>;

const answerShape = z.object({
  apiVersion,
  kind: z.literal("ExecCredential"),
  status: z.object({
    token: z.string().optional(),
    clientCertificateData: z.string().optional(),
    clientKeyData: z.string().optional(),
  }),
});

/** Milliseconds: a plugin may open a browser for a login. */
const PLUGIN_TIMEOUT_MS = 120_000;
/** The cluster extension that is passed to the plugin. */
const PLUGIN_EXTENSION = "client.authentication.k8s.io/exec";

/**
 * Runs the exec plugin that a kubeconfig's user names, and returns its credentials in the form of a kubeconfig.
 * @see https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
 * @throws CastleError kubernetes/kubeconfig
 */
export async function runExecPlugin(
  config: unknown,
  cluster: Readonly<Record<string, unknown>>,
  { folder, signal }: KubeconfigLocation,
): Promise<Readonly<Record<string, string>>> {
  const exec = execShape.safeParse(config).data;
  if (exec === undefined || exec.interactiveMode === "Always") {
    throw new CastleError("kubernetes/kubeconfig", {
      message:
        exec === undefined
          ? `The kubeconfig's exec plugin needs a command and the apiVersion ${apiVersion.options.join(" or ")}`
          : `The kubeconfig's exec plugin ${exec.command} requires a terminal, which castle does not provide`,
      hint: "point KUBECONFIG at a kubeconfig with a token, a client certificate or another exec plugin",
    });
  }
  // Only a name without folders is looked for on PATH.
  const command = exec.command.includes(sep) ? resolve(folder, exec.command) : exec.command;
  const result = await run(command, exec.args ?? [], {
    // An OIDC client's secret is an argument of kubelogin.
    title: exec.command,
    env: {
      ...Object.fromEntries((exec.env ?? []).map(({ name, value }) => [name, value])),
      KUBERNETES_EXEC_INFO: JSON.stringify(buildExecInfo(exec, cluster)),
    },
    signal,
    timeout: PLUGIN_TIMEOUT_MS,
  }).catch((cause: unknown) => {
    if (!isFailure(cause)) throw cause;
    throw pluginError(exec, cause.message, cause);
  });
  const answer = answerShape.safeParse(parseJson(result.stdout)).data;
  const { token, clientCertificateData: cert, clientKeyData: key } = answer?.status ?? {};
  if (answer?.apiVersion !== exec.apiVersion || (token === undefined && (cert ?? key) === undefined)) {
    throw pluginError(exec, `its output is not an ExecCredential of ${exec.apiVersion}`);
  }
  return {
    ...(token === undefined ? {} : { token }),
    ...(cert === undefined ? {} : { "client-certificate-data": Buffer.from(cert).toString("base64") }),
    ...(key === undefined ? {} : { "client-key-data": Buffer.from(key).toString("base64") }),
  };
}

function buildExecInfo(exec: Exec, { extensions, ...cluster }: Readonly<Record<string, unknown>>): object {
  const given = z.array(z.object({ name: z.string(), extension: z.unknown() })).safeParse(extensions).data;
  const config = given?.find(({ name }) => name === PLUGIN_EXTENSION)?.extension;
  const clusterInfo = { ...cluster, ...(config === undefined ? {} : { config }) };
  return {
    apiVersion: exec.apiVersion,
    kind: "ExecCredential",
    spec: { interactive: false, ...(exec.provideClusterInfo === true ? { cluster: clusterInfo } : {}) },
  };
}

function pluginError({ command, installHint }: Exec, why: string, cause?: unknown): CastleError {
  return new CastleError("kubernetes/kubeconfig", {
    message: `The kubeconfig's exec plugin ${command} returned no credentials: ${why}`,
    hint: installHint?.trim() || `run ${command} manually with the arguments from the kubeconfig`,
    ...(cause === undefined ? {} : { cause }),
  });
}
