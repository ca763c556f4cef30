import { execFile } from "node:child_process";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { Environment } from "../../../support/http.ts";
import { createLimiter } from "../../../support/map-limit.ts";
import { versions } from "../../../support/versions.ts";
import type { Fields } from "../repository/objects.ts";
import { kubernetesSchema, platformSchema } from "../schema/schema.ts";
import { ChartError, type ReleaseInputs } from "./inputs.ts";

const TIMEOUT_MS = 60_000;
/** After this many timeouts, no further charts are rendered. */
const MAX_TIMEOUTS = 3;
const MAX_OUTPUT_BYTES = 32_000_000;
const MAX_MEMORY_KIB = 1024 ** 2;
/** Charts often test for these, besides the built-in kinds and those of the platform. */
const COMMON_KINDS = [
  ...["ServiceMonitor", "PodMonitor", "PrometheusRule", "Probe"].map(
    (kind) => `monitoring.coreos.com/v1 ${kind}`,
  ),
  ...["Gateway", "HTTPRoute", "GRPCRoute"].map((kind) => `gateway.networking.k8s.io/v1 ${kind}`),
  "apiregistration.k8s.io/v1 APIService",
  "snapshot.storage.k8s.io/v1 VolumeSnapshotClass",
];

export interface HelmSettings {
  /** The path of a Helm for a machine that has none on PATH. @throws CastleError */
  readonly provideHelm: () => Promise<string>;
  readonly kubernetesVersion?: string | undefined;
  readonly env: Environment;
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds for one run. */
  readonly timeout?: number;
}

type TemplateInputs = Pick<
  ReleaseInputs,
  "name" | "namespace" | "apiVersions" | "kubernetesVersion" | "skipsCrds" | "skipsHooks"
>;

/** `error` is Helm's own text and may contain secrets. */
type HelmOutcome = { readonly output: string } | { readonly error: string };

/** Runs `helm template` in a private folder, without the user's plugins, repositories, and cluster. */
export class HelmProgram {
  readonly #settings: HelmSettings;
  readonly #folder: string;
  readonly #limit = createLimiter(Math.min(availableParallelism(), 4));
  #command: Promise<string> | undefined;
  #timeouts = 0;

  constructor(settings: HelmSettings, folder: string) {
    this.#settings = settings;
    this.#folder = folder;
  }

  /** @throws ChartError if Helm gives no result */
  async template(archive: string, inputs: TemplateInputs, values: Fields): Promise<HelmOutcome> {
    const { name, namespace, apiVersions = [] } = inputs;
    const version = inputs.kubernetesVersion || (this.#settings.kubernetesVersion ?? versions.kubernetes);
    if (![name, namespace, version, ...apiVersions].every((word) => /^\w[\w./+-]{0,252}$/.test(word)))
      throw new ChartError(
        "the release's name, namespace, or API versions are invalid or have an unknown variable",
      );
    const command = await (this.#command ??= this.#find());
    const args = [
      `--namespace=${namespace}`,
      `--kube-version=${version}`,
      `--api-versions=${[...listApiVersions(), ...apiVersions].join()}`,
      `--include-crds=${!inputs.skipsCrds}`,
      `--no-hooks=${inputs.skipsHooks === true}`,
      "--values=-",
    ];
    return this.#limit(() =>
      this.#run([command, "template", ...args, "--", name, archive], JSON.stringify(values)),
    );
  }

  async #find(): Promise<string> {
    const found = await this.#run(["helm", "version", "--short"]).catch(() => ({ output: "" }));
    if ("output" in found && /^v?[34]\./.test(found.output)) return "helm";
    const part = await this.#settings.provideHelm().catch(ignoreFailure);
    if (part === undefined)
      throw new ChartError("Helm is missing; install Helm 3 or 4, or run castle parts build helm");
    return part;
  }

  #run(command: readonly string[], input = ""): Promise<HelmOutcome> {
    const { signal, timeout = TIMEOUT_MS } = this.#settings;
    if (this.#timeouts >= MAX_TIMEOUTS)
      return Promise.reject(new ChartError("Helm timed out on earlier charts"));
    const home = join(this.#folder, "home");
    const env = {
      ...Object.fromEntries(
        Object.entries(this.#settings.env).filter(([name]) => !/^(?:HELM_|KUBE)/.test(name)),
      ),
      ...Object.fromEntries(["CACHE", "CONFIG", "DATA"].map((name) => [`HELM_${name}_HOME`, home])),
      KUBECONFIG: join(home, "none"),
      GOMAXPROCS: "1",
      GOGC: "400",
      GOMEMLIMIT: `${MAX_MEMORY_KIB / 2}KiB`,
    };
    const options = {
      cwd: this.#folder,
      env,
      signal,
      timeout,
      maxBuffer: MAX_OUTPUT_BYTES,
      killSignal: "SIGKILL",
    } as const;
    const script = `ulimit -d ${MAX_MEMORY_KIB} 2>/dev/null; exec "$@"`;
    return new Promise((resolve, reject) => {
      const fail = (reason: string) => reject(new ChartError(`Helm ${reason}`));
      const { stdin } = execFile(
        "/bin/sh",
        ["-c", script, "sh", ...command],
        options,
        (failed, output, stderr) => {
          const error = /^Error: (.*)/ms.exec(stderr)?.[1];
          if (signal?.aborted === true)
            reject(new CastleError("command/interrupted", { message: "Helm was interrupted" }));
          else if (failed === null) resolve({ output });
          else if (failed.name === "RangeError") fail(`printed more than ${MAX_OUTPUT_BYTES / 1e6} MB`);
          else if (failed.code === 1 && error !== undefined) resolve({ error });
          else if (/out of memory|cannot allocate memory/.test(stderr))
            fail("needs more than 1 GiB of memory");
          else if (failed.killed === true) {
            this.#timeouts += 1;
            fail(`did not finish in ${timeout / 1000} s`);
          } else fail(`failed with status ${failed.code ?? failed.signal}`);
        },
      );
      // Helm may exit without reading its input.
      stdin?.on("error", () => undefined).end(input);
    });
  }
}

/** A cluster reports both GROUP/VERSION and GROUP/VERSION/KIND. */
function listApiVersions(): ReadonlySet<string> {
  const kinds = [...kubernetesSchema().kinds.keys(), ...platformSchema().kinds.keys(), ...COMMON_KINDS];
  return new Set(kinds.flatMap((kind) => [kind.replace(/ .*/, ""), kind.replace(" ", "/")]));
}
