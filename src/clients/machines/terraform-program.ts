import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { run } from "../../support/run.ts";
import { isOlder } from "../../support/version.ts";

export interface TerraformProgram {
  /** `terraform`, `tofu`, or a path. */
  readonly command: string;
  readonly version: string;
}

const Version = z.object({ terraform_version: z.string() });

/** Import blocks, which rebuild lost state, require 1.5. JSON output for init requires 1.9. */
const OLDEST = "1.6";

/**
 * The first of terraform and tofu on PATH that is new enough.
 * @throws CastleError infra/terraform-missing
 */
export async function locateTerraform(signal?: AbortSignal): Promise<TerraformProgram> {
  let error = terraformMissingError("terraform (or tofu)");
  for (const command of ["terraform", "tofu"] as const) {
    const version = await versionOf(command, signal);
    if (version === undefined) continue;
    if (!isOlder(version, OLDEST)) return { command, version };
    error = new CastleError("infra/terraform-missing", {
      message: `${command} ${version} is too old, expected ${OLDEST} or newer`,
      hint: "install a newer Terraform, or pass --install-tools to up or plan to download OpenTofu",
    });
  }
  throw error;
}

async function versionOf(command: string, signal?: AbortSignal): Promise<string | undefined> {
  try {
    const { stdout } = await run(command, ["version", "-json"], {
      timeout: 20_000,
      env: { CHECKPOINT_DISABLE: "1" },
      signal,
    });
    return Version.parse(JSON.parse(stdout)).terraform_version;
  } catch (error) {
    if (error instanceof CastleError && error.code === "command/missing") return undefined;
    throw error;
  }
}

export function terraformMissingError(program: string): CastleError {
  return new CastleError("infra/terraform-missing", {
    message: `${program} cannot be found on PATH`,
    hint: "install Terraform 1.6 or newer, or pass --install-tools to up or plan to download OpenTofu",
  });
}
