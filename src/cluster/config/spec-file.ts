import { createReadStream } from "node:fs";
import { readdir } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { basename, dirname, join, relative, resolve } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { formatProblems } from "../../spec/problem-text.ts";
import { isPublication, parsePublication, type Publication } from "../../spec/publication.ts";
import { decodeEditableText, decodeText } from "../../support/decode-text.ts";
import { quoteForShell } from "../../support/quote.ts";
import { type RestoredVersions, resolveVersions } from "./installed-versions.ts";
import type { HostContext, SpecFile } from "../context/context.ts";
import { type FileFallback, parseWithFiles, warnAboutLockedFacts } from "./referenced-files.ts";
import { getVersions } from "../../spec/untested.ts";
import { warnOfUntested } from "./untested-warning.ts";

const MAX_BYTES = 1024 ** 2;

/** Adds the cluster of a spec to the context. @throws CastleError spec/not-found, spec/invalid */
export async function loadCastle<Context extends HostContext>(
  context: Context,
  file: string,
): Promise<Context & SpecFile> {
  return { ...context, ...(await readSpecFile(context, file)) };
}

/** @throws CastleError spec/not-found, spec/invalid with every problem in `details.faults` */
export async function readSpecFile(context: HostContext, file: string): Promise<SpecFile> {
  const spec = await parseSpecFile(context, { file, text: await readSpecText(context, file) });
  warnAboutLockedFacts(context, spec.castle);
  warnOfUntested(context, getVersions(spec.castle));
  return spec;
}

/** Enough of the spec to find its secret store and backups, whatever its files and values contain. */
export async function readBareSpec(context: HostContext, file: string, hint?: string): Promise<SpecFile> {
  return parseSpecFile(context, { file, text: await readSpecText(context, file, hint) }, "skip");
}

/** @throws CastleError spec/not-found */
export async function readSpecText(
  { cwd }: HostContext,
  file: string,
  hint = "castle init creates one; use -f FILE for a different file",
): Promise<string> {
  const bytes = await readHead(resolve(cwd, file)).catch(async (cause: NodeJS.ErrnoException) => {
    const path = resolve(cwd, cause.code === "EISDIR" ? join(file, "castle.yaml") : file);
    const near = cause.code === "EACCES" ? undefined : await findNearFile(dirname(path), basename(path));
    throw new CastleError("spec/not-found", {
      message:
        cause.code === "ENOENT" ? `${file} does not exist` : `${file} cannot be read: ${cause.message}`,
      hint: near === undefined ? hint : `did you mean -f ${quoteForShell(relative(cwd, near))}?`,
      cause,
    });
  });
  if (bytes.length <= MAX_BYTES) return decodeEditableText(bytes);
  throw new CastleError("spec/invalid", {
    message: `${file} is larger than ${MAX_BYTES / 1024 ** 2} MiB`,
    hint: "move large patches to files of their own, and manifests to the GitOps repository",
    details: { faults: [] },
  });
}

/** A YAML file with this name, in any case and with either extension, in the folder or the nearest one above it. */
async function findNearFile(folder: string, name: string): Promise<string | undefined> {
  const stem = name.toLowerCase().replace(/\.ya?ml$/, "");
  const names = await readdir(folder).catch(() => []);
  const found = names.find((one) => [`${stem}.yaml`, `${stem}.yml`].includes(one.toLowerCase()));
  if (found !== undefined) return join(folder, found);
  return dirname(folder) === folder ? undefined : findNearFile(dirname(folder), name);
}

/** At most one byte more than the limit. */
function readHead(path: string): Promise<Buffer> {
  return buffer(createReadStream(path, { end: MAX_BYTES }));
}

/** @throws CastleError spec/invalid */
export async function parseSpecFile(
  context: HostContext,
  { file, text }: { readonly file: string; readonly text: string },
  fallback?: FileFallback | "skip",
  restored?: RestoredVersions,
): Promise<SpecFile> {
  const path = resolve(context.cwd, file);
  const folder = dirname(path);
  const parsed = await parseWithFiles(context, { file, text }, fallback);
  if ("problems" in parsed) {
    throw new CastleError("spec/invalid", {
      message: formatProblems(parsed.problems, text),
      hint: "fix the file, then check it with castle validate",
      details: { faults: parsed.problems },
    });
  }
  return { ...(await resolveVersions({ ...parsed, restored }, folder)), path, text, folder };
}

/**
 * A file with only gitops and sites, as in docs/tasks/ci.md. Undefined: the file describes a cluster, or does not exist.
 * @throws CastleError spec/invalid with every problem in `details.faults`
 */
export async function readSiteFile(
  { cwd }: Pick<HostContext, "cwd">,
  file: string,
): Promise<Publication | undefined> {
  const bytes = await readHead(resolve(cwd, file)).catch(() => Buffer.of());
  const text = bytes.length > MAX_BYTES ? "" : decodeText(bytes);
  if (!isPublication(text)) return undefined;
  const parsed = parsePublication(text, file);
  if ("publication" in parsed) return parsed.publication;
  throw new CastleError("spec/invalid", {
    message: formatProblems(parsed.problems, text),
    hint: "fix the file; docs/tasks/ci.md has an example",
    details: { faults: parsed.problems },
  });
}
