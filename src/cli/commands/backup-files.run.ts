import { resolve } from "node:path";
import { extractFiles, listFiles } from "../../features/backup/files/claim-files.ts";
import { type ClaimOptions, openClaim, type OpenedClaim } from "../../features/backup/files/open-claim.ts";
import { formatBytes } from "../../support/format.ts";
import { quoteFileName } from "../../support/quote.ts";
import { createResult } from "../create-result.ts";
import type { OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { formatTable } from "../table.ts";

const DATABASE_NOTE =
  "This claim is a PostgreSQL database. Its backup is one tar archive, so its files and tables cannot be listed.\nTo read its rows, extract and unpack the archive, and start the same major version of PostgreSQL on it.";

function describe<Data>({ copy, repository }: OpenedClaim, data: Data, lines: readonly string[]) {
  const { claim, backup: name, taken, source: { method = "files" } = {} } = copy;
  return {
    data: { place: repository.storage.description, name, taken, claim, method, ...data },
    text: [`${claim} in ${name}`, ...lines, ...(method === "files" ? [] : [DATABASE_NOTE])].join("\n"),
    isVerbatim: true,
  };
}

export const showFiles = createCommand(
  async (
    context,
    flags: ClaimOptions & OutputFlags & { readonly recursive: boolean },
    name: string,
    path?: string,
  ) => {
    const claim = await openClaim(context, name, flags);
    const { entry, found } = await listFiles(claim, path ?? ".", flags.recursive);
    const files = found.slice(entry.type === "folder" ? 1 : 0);
    const rows = files.map(({ type, bytes, modified, path }) => {
      const size = type === "file" ? formatBytes(bytes) : "-";
      return [type, size, modified.replace(/\.\d+/, ""), quoteFileName(path)];
    });
    const table = formatTable([["TYPE", "SIZE", "MODIFIED", "PATH"], ...rows]);
    return createResult({ kind: "BackupFiles", ...describe(claim, { path: entry.path, files }, [table]) });
  },
);

export const runExtract = createCommand(
  async (
    context,
    flags: ClaimOptions & OutputFlags & { dryRun: boolean },
    ...[name, path, to]: [string, string, string?]
  ) => {
    const claim = await openClaim(context, name, flags);
    const result = await extractFiles(claim, path, resolve(context.cwd, to ?? "."), flags.dryRun);
    const { files, bytes, target, skipped, dryRun } = result;
    const lines = [
      `${dryRun ? "This would copy" : "Copied"} ${files} file${files === 1 ? "" : "s"} (${formatBytes(bytes)}) to ${quoteFileName(target)}`,
      ...skipped.map((one) => `  - ${quoteFileName(one)} is left out: it is a device or a pipe`),
    ];
    return createResult({ kind: "BackupExtracted", ...describe(claim, result, lines) });
  },
);
