import { availableParallelism } from "node:os";
import { join } from "node:path";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { createLimiter } from "../../../support/limiter.ts";
import { versions } from "../../../support/versions.ts";
import { LimitedProgram, type RunSettings } from "../limited-program.ts";
import type { Fields } from "../repository/objects.ts";
import { kubernetesSchema, platformSchema } from "../schema/schema.ts";
import { ChartError, type ReleaseInputs } from "./inputs.ts";

/** Charts often test for these, besides the built-in kinds and those of the platform. */
const COMMON_KINDS = [
  ...["ServiceMonitor", "PodMonitor", "PrometheusRule", "Probe"].map(
    (kind) => `monitoring.coreos.com/v1 ${kind}`,
  ),
  ...["Gateway", "HTTPRoute", "GRPCRoute"].map((kind) => `gateway.networking.k8s.io/v1 ${kind}`),
  "apiregistration.k8s.io/v1 APIService",
  "snapshot.storage.k8s.io/v1 VolumeSnapshotClass",
];

export interface HelmSettings extends RunSettings {
  /** The path of a Helm for a machine that has none on PATH. @throws CastleError */
  readonly provideHelm: () => Promise<string>;
  readonly kubernetesVersion?: string | undefined;
}

type TemplateInputs = Pick<
  ReleaseInputs,
  "name" | "namespace" | "apiVersions" | "kubernetesVersion" | "skipsCrds" | "skipsHooks" | "isUpgrade"
>;

/** `error` is Helm's own text and may contain secrets. */
type HelmOutcome = { readonly output: string } | { readonly error: string };

/** Runs `helm template` in a private folder, without the user's plugins, repositories, and cluster. */
export class HelmProgram {
  readonly #settings: HelmSettings;
  readonly #folder: string;
  readonly #limit = createLimiter(Math.min(availableParallelism(), 4));
  #command: Promise<string> | undefined;
  readonly #program = new LimitedProgram({
    name: "Helm",
    maxTimeouts: 3,
    maxOutputMb: 32,
    extractError: (stderr) => /^Error: (.*)/ms.exec(stderr)?.[1],
  });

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
      `--is-upgrade=${inputs.isUpgrade === true}`,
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

  async #run(command: readonly string[], input = ""): Promise<HelmOutcome> {
    const home = join(this.#folder, "home");
    const env = {
      ...Object.fromEntries(
        Object.entries(this.#settings.env).filter(([name]) => !/^(?:HELM_|KUBE)/.test(name)),
      ),
      ...Object.fromEntries(["CACHE", "CONFIG", "DATA"].map((name) => [`HELM_${name}_HOME`, home])),
      KUBECONFIG: join(home, "none"),
      GOGC: "400",
    };
    const outcome = await this.#program.run(command, { ...this.#settings, env, cwd: this.#folder }, input);
    if ("failure" in outcome) throw new ChartError(`Helm ${outcome.failure}`);
    return outcome;
  }
}

/** A cluster reports both GROUP/VERSION and GROUP/VERSION/KIND. */
function listApiVersions(): ReadonlySet<string> {
  const kinds = [...kubernetesSchema().kinds.keys(), ...platformSchema().kinds.keys(), ...COMMON_KINDS];
  return new Set(kinds.flatMap((kind) => [kind.replace(/ .*/, ""), kind.replace(" ", "/")]));
}
