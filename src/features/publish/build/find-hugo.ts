import { realpath } from "node:fs/promises";
import { basename, delimiter, dirname, join } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { exists } from "../../../support/exists.ts";
import { run } from "../../../support/run.ts";

/**
 * Finds the Hugo of exactly this version, on PATH or castle's own.
 * @param part finds castle's own; undefined if it has another version
 * @throws CastleError build/hugo-missing
 */
export async function findHugo(
  version: string,
  { PATH }: Readonly<Record<string, string | undefined>>,
  part: (version: string) => Promise<string | undefined>,
): Promise<string> {
  const program = await findHugoOnPath(PATH);
  const found = await readHugoVersion(program, PATH);
  if (found === version) return program;
  const own = await part(version).catch((cause: unknown) => {
    if (!isFailure(cause)) throw cause;
    throw new CastleError("build/hugo-missing", {
      message: `castle.lock requires Hugo ${version}, which is not on PATH and cannot be downloaded: ${cause.message}. Nothing was built or pushed`,
      hint: `put Hugo ${version} on PATH${cause.hint === undefined ? "" : `, or ${cause.hint}`}`,
      details: { wanted: version, found },
      cause,
    });
  });
  if (own !== undefined) return own;
  throw new CastleError("build/hugo-missing", {
    message: `castle.lock requires Hugo ${version}; ${found === undefined ? "there is none on PATH" : `PATH has ${found}`}, and castle provides a different version. Nothing was built or pushed`,
    hint: `put Hugo ${version} on PATH, or pin the installed version: castle publish --lock`,
    details: { wanted: version, found },
  });
}

/**
 * The `hugo` on PATH. A snap's command runs in a sandbox with another /tmp, without castle's build folder, so the
 * program behind it is used instead.
 */
export async function findHugoOnPath(path: string | undefined): Promise<string> {
  for (const folder of (path ?? "").split(delimiter).filter((name) => name !== "")) {
    const command = join(folder, "hugo");
    if (!(await exists(command))) continue;
    if (basename(await realpath(command)) !== "snap") break;
    const inside = join(dirname(folder), "hugo", "current", "bin", "hugo");
    return (await exists(inside)) ? inside : command;
  }
  return "hugo";
}

/**
 * The version from `hugo version`, for all builds of Hugo: "hugo v0.165.0-…+extended linux/amd64 …" → 0.165.0.
 * Python's launcher prints a line before it; versions before 0.81 call themselves a static site generator. Undefined:
 * not a Hugo.
 */
export async function readHugoVersion(
  program: string,
  path: string | undefined,
): Promise<string | undefined> {
  const running = run(program, ["version"], { env: { PATH: path ?? "" }, timeout: 10_000 });
  const output = await running.catch(ignoreFailure);
  const version = /^hugo (?:static site generator )?v(?<version>\d+\.\d+(?:\.\d+)?)\b/im;
  return version.exec(output?.stdout ?? "")?.groups?.["version"];
}
