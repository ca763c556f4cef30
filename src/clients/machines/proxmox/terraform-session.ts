import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Report } from "../../../support/journal/step.ts";
import type { Castle } from "../../../spec/castle.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { translateTerraformError, needsInit, type TerraformContext } from "./terraform-errors.ts";
import { clearEarlierRun, clearRunRecord, recordRun } from "./earlier-run.ts";
import { selectEndpoint } from "./failover.ts";
import { installProvider, terraformEnvironment } from "./provider-install.ts";
import { ResourceProgress } from "./resource-progress.ts";
import { protectState } from "./state-file.ts";
import { callTerraform, type TerraformOutcome, type TerraformCall } from "./terraform-process.ts";
import type { TerraformProgram } from "../terraform-program.ts";
import { isInitialized, writeWorkspace } from "./workspace.ts";
import { type Holder, omitHeldDisks } from "./adopted-disks/inventory.ts";

export interface TerraformOptions {
  readonly castle: Castle;
  readonly connection: ProxmoxConnection;
  /** The cluster's own folder for Terraform, STATE/terraform. */
  readonly directory: string;
  readonly program: TerraformProgram;
  /** Path of a CLI configuration; the lab's names a file system mirror that holds the provider. */
  readonly cliConfig?: string;
  readonly report: Report;
  /** Receives the address of each resource that was made, changed or deleted. */
  readonly onApplied?: (address: string) => void;
  /** Runs before new machines start, also for those that an interrupted run has created. */
  readonly beforeStart?: () => Promise<void>;
  /** The IDs of the machines that stay in their backup jobs when they are deleted. */
  readonly unpurged?: readonly number[];
}

export interface CallOptions {
  /** Milliseconds. */
  readonly timeout: number;
  readonly signal: AbortSignal | undefined;
  /** Exit codes other than 0 that are not errors. */
  readonly accept?: readonly number[];
}

/** Terraform in the cluster's folder, with the token in its environment and its messages translated. */
export class TerraformSession {
  readonly #options: TerraformOptions;
  #certificate: string | undefined;
  #selected: Promise<ProxmoxConnection> | undefined;
  /** The configuration leaves out the disks that these have. */
  holders: readonly Holder[] = [];

  constructor(options: TerraformOptions) {
    this.#options = options;
  }

  /** Writes the configuration and fetches the provider. Idempotent. */
  async prepare(signal?: AbortSignal): Promise<void> {
    const { directory, report } = this.#options;
    await this.configure([]);
    if (await clearEarlierRun(directory)) {
      report({ type: "warning", message: "cleaned up after an earlier Terraform run that was killed" });
    }
    if (!(await isInitialized(directory))) await this.#install(signal);
  }

  /** Writes the configuration. @param adoptedImages HOST/VOLUME of images that are about to come into the state */
  async configure(adoptedImages: readonly string[]): Promise<void> {
    const { castle, directory } = this.#options;
    const connection = await (this.#selected ??= selectEndpoint(this.#options.connection));
    this.#certificate = await writeWorkspace(
      omitHeldDisks(castle, this.holders),
      connection,
      directory,
      adoptedImages,
    );
  }

  /**
   * Runs one command. If Terraform reports that it needs `init`, runs that and retries.
   * @throws CastleError
   */
  async call(args: readonly string[], options: CallOptions): Promise<TerraformOutcome> {
    const outcome = await this.#run(args, options);
    if (this.#succeeded(outcome, options)) return outcome;
    if (!needsInit(outcome)) throw translateTerraformError(outcome, this.#context());
    await this.#install(options.signal);
    const second = await this.#run(args, options);
    if (this.#succeeded(second, options)) return second;
    throw translateTerraformError(second, this.#context());
  }

  #succeeded({ exitCode }: TerraformOutcome, { accept = [] }: CallOptions): boolean {
    return exitCode === 0 || accept.includes(exitCode);
  }

  #context(): TerraformContext {
    const { connection, directory } = this.#options;
    return { endpoint: connection.endpoint, directory, access: connection };
  }

  async #install(signal: AbortSignal | undefined): Promise<void> {
    const { connection, ...options } = this.#options;
    await installProvider({ ...options, endpoint: connection.endpoint }, signal);
  }

  async #run(args: readonly string[], { timeout, signal }: CallOptions): Promise<TerraformOutcome> {
    const { directory, program, report, onApplied } = this.#options;
    const progress = new ResourceProgress(report);
    try {
      return await callTerraform({
        program: program.command,
        directory,
        args,
        timeout,
        signal,
        env: this.#environment(),
        onMessage: (message) => {
          progress.show(message);
          if (message.type === "apply_complete") onApplied?.(message.hook.resource.addr);
        },
        onStart: (pid) => recordRun(directory, pid),
      });
    } catch (error) {
      progress.abandon(error instanceof CastleError ? error.message : "Terraform exited");
      throw error;
    } finally {
      await clearRunRecord(directory);
      await protectState(directory);
    }
  }

  #environment(): TerraformCall["env"] {
    const { connection, cliConfig } = this.#options;
    return {
      ...terraformEnvironment(cliConfig),
      // The provider has no CA option. (init must keep trusting the registry's CA.)
      ...(this.#certificate === undefined ? {} : { SSL_CERT_FILE: this.#certificate }),
      PROXMOX_VE_API_TOKEN: connection.token,
    };
  }
}
