import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { UnreadableFile } from "../../spec/references.ts";
import type { Environment } from "../../support/http.ts";
import { run } from "../../support/run.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { Secret } from "../../support/secret.ts";

/** The format in which SOPS encrypted a file, whatever its name. Undefined: it is not encrypted. */
export function detectSopsFormat(text: string): "yaml" | "json" | "binary" | undefined {
  if (!text.includes("ENC[AES256_GCM,")) return undefined;
  if (/^sops:/m.test(text)) return "yaml";
  if (/^\s*\{\s*"data":\s*"ENC\[[^"]*",\s*"sops":/.test(text)) return "binary";
  return /^\s*\{/.test(text) && /"sops":\s*\{/.test(text) ? "json" : undefined;
}

export interface SopsContext {
  readonly cwd: string;
  readonly env: Environment;
  readonly signal: AbortSignal;
}

/** Decrypts with the sops program, which finds the user's keys as usual. @param keys further age keys */
export async function decryptSopsFile(
  context: SopsContext,
  text: string,
  keys: readonly Secret[],
): Promise<Secret | UnreadableFile> {
  return runSops(context, { text, format: detectSopsFormat(text) ?? "yaml", keys }, ["--decrypt"]);
}

/** Also the formats that only Flux reads. */
export function detectAnySopsFormat(text: string): string | undefined {
  if (/^sops_mac=ENC\[/m.test(text)) return "dotenv";
  return /^\[sops\]/m.test(text) && text.includes("ENC[AES256_GCM,") ? "ini" : detectSopsFormat(text);
}

export interface SopsFile {
  readonly text: string;
  readonly format: string;
  readonly keys: readonly Secret[];
}

/** Encrypts the file with a new data key, because the old one is in Git's history, and replaces age recipients. */
export async function rotateSopsFile(
  context: SopsContext,
  file: SopsFile,
  { add, remove }: Readonly<Record<"add" | "remove", readonly string[]>>,
): Promise<string | UnreadableFile> {
  // Flux does not check the MAC either, so a file whose plain fields were edited is in use.
  const args = [
    "--rotate",
    "--ignore-mac",
    "--rm-age",
    remove.join(","),
    ...(add.length === 0 ? [] : ["--add-age", add.join(",")]),
  ];
  // A formatter may have removed these quotes, which sops needs and Flux does not.
  const text = file.text.replaceAll(/^(\s+lastmodified: )(\d\S+)/gm, '$1"$2"');
  const result = await runSops(context, { ...file, text }, args);
  return result instanceof Secret ? result.reveal() : result;
}

async function runSops(
  { cwd, env, signal }: SopsContext,
  { text, format, keys }: SopsFile,
  action: readonly string[],
): Promise<Secret | UnreadableFile> {
  const ageKeys = [env["SOPS_AGE_KEY"], ...keys.map((key) => key.reveal())].join("\n").trim();
  const variables = {
    ...Object.fromEntries(Object.entries(env).map(([name, value = ""]) => [name, value])),
    ...(ageKeys === "" ? {} : { SOPS_AGE_KEY: new Secret(ageKeys) }),
  };
  const scratch = await openScratch("sops");
  try {
    // Older versions of sops do not read standard input.
    const file = join(scratch.path, "encrypted");
    await writeFile(file, text, { mode: 0o600 });
    const args = [...action, "--input-type", format, "--output-type", format, file];
    return new Secret(`${(await run("sops", args, { cwd, env: variables, signal })).stdout}\n`);
  } catch (error) {
    if (!(error instanceof CastleError) || signal.aborted) throw error;
    return explainFailure(error);
  } finally {
    await scratch.remove();
  }
}

const EXIT_MAC_MISMATCH = 51;
const EXIT_NO_KEY = 128;

/** Without the output of sops, which may quote a value or a key. */
function explainFailure({ code, details }: CastleError): UnreadableFile {
  if (code === "command/missing") {
    return { problem: "is encrypted with SOPS, but sops is not on PATH", hint: "install sops" };
  }
  if (details?.["exitCode"] === EXIT_NO_KEY) {
    return {
      problem: "is encrypted with SOPS, but no available key decrypts it",
      hint: "set SOPS_AGE_KEY_FILE to your key file; sops --decrypt FILE lists the keys that it needs",
    };
  }
  return details?.["exitCode"] === EXIT_MAC_MISMATCH
    ? { problem: "was changed after SOPS encrypted it", hint: "undo the change, and edit it with: sops FILE" }
    : { problem: "is encrypted, but sops fails to decrypt it", hint: "sops --decrypt FILE shows the cause" };
}
