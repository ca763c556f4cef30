import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { runStep, type Report } from "../../../support/journal/step.ts";
import { tryReadJson } from "../../../support/json.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { translateTerraformError } from "./terraform-errors.ts";
import { clearEarlierRun, clearRunRecord, recordRun } from "./earlier-run.ts";
import { REQUIREMENTS } from "./render.ts";
import { sortedJson } from "./sorted-json.ts";
import { callTerraform } from "./terraform-process.ts";
import type { TerraformProgram } from "../terraform-program.ts";
import { isInitialized } from "./workspace.ts";
import { z } from "zod";

/** Milliseconds. */
const INSTALL_TIMEOUT_MS = 180_000;

export interface ProviderInstall {
  readonly directory: string;
  readonly program: TerraformProgram;
  readonly cliConfig?: string | undefined;
  readonly report: Report;
  /** Used in messages; undefined if the hypervisor is not running yet. */
  readonly endpoint?: string;
}

/**
 * Fetches the provider if it is missing. `terraform init` needs no hypervisor, so this can run while a lab starts.
 * @throws CastleError infra/provider-unavailable, command/…
 */
export async function prefetchProvider(install: ProviderInstall, signal?: AbortSignal): Promise<void> {
  const { directory } = install;
  if (await isInitialized(directory)) return;
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await clearEarlierRun(directory);
  const file = join(directory, "main.tf.json");
  const earlier = z.looseObject({}).safeParse(await tryReadJson(file)).data ?? {};
  // The full configuration replaces this file once the hypervisor is known.
  await writeFileAtomic(file, sortedJson({ ...earlier, terraform: REQUIREMENTS }));
  await installProvider(install, signal);
}

/** `terraform init`, reported as a step. */
export async function installProvider(
  { directory, program, cliConfig, report, endpoint = "the registry" }: ProviderInstall,
  signal?: AbortSignal,
): Promise<void> {
  const step = { id: "infra-init", title: "Terraform: fetching the Proxmox provider" };
  await runStep(report, step, async () => {
    // The parts store has verified this provider, whose hash differs between a download and a build.
    if (cliConfig !== undefined) await rm(join(directory, ".terraform.lock.hcl"), { force: true });
    try {
      const outcome = await callTerraform({
        program: program.command,
        directory,
        // The lock file may have the provider that an earlier castle pinned.
        args: ["init", "-upgrade", "-no-color", "-input=false"],
        timeout: INSTALL_TIMEOUT_MS,
        signal,
        env: terraformEnvironment(cliConfig),
        onStart: (pid) => recordRun(directory, pid),
      });
      if (outcome.exitCode !== 0) throw translateTerraformError(outcome, { endpoint, directory });
      return undefined;
    } finally {
      await clearRunRecord(directory);
    }
  });
}

/** Keeps the user's own Terraform settings from affecting castle's runs. */
export function terraformEnvironment(cliConfig: string | undefined): Record<string, string | undefined> {
  return {
    CHECKPOINT_DISABLE: "1",
    TF_IN_AUTOMATION: "1",
    TF_WORKSPACE: "default",
    TF_CLI_ARGS: undefined,
    TF_DATA_DIR: undefined,
    PROXMOX_VE_USERNAME: undefined,
    PROXMOX_VE_PASSWORD: undefined,
    PROXMOX_VE_AUTH_TICKET: undefined,
    PROXMOX_VE_INSECURE: undefined,
    ...(cliConfig === undefined ? {} : { TF_CLI_CONFIG_FILE: cliConfig }),
  };
}
