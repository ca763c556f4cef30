import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { draftSpec, type ProxmoxOptions, readProxmoxToken } from "../../clients/machines/providers.ts";
import { type HostContext, resolvePaths } from "../../cluster/context/context.ts";
import { formatProblems } from "../../spec/problem-text.ts";
import { SCHEMA_FILE } from "../../spec/json-schema.ts";
import { parseSpec } from "../../spec/parse.ts";
import { renderTemplate } from "../../spec/template.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";

interface InitOptions {
  readonly file: string;
  readonly name: string;
  /** Use the template for Proxmox instead of that for the lab. */
  readonly proxmox: boolean;
  /** Called after the name and the file are checked. If it returns undefined, the template is written as it is. */
  readonly readProxmox: () => Promise<ProxmoxOptions | undefined>;
}

/**
 * Writes a new castle.yaml. With an endpoint, it fits the file to that Proxmox cluster, and `summary` says how.
 * @throws CastleError spec/exists, spec/invalid, infra/…
 */
export async function init(context: HostContext, { file, name, proxmox, readProxmox }: InitOptions) {
  const path = resolve(context.cwd, file);
  const template = renderTemplate(name, proxmox ? "proxmox" : "lab");
  const parsed = parseSpec(template, file);
  if ("problems" in parsed) {
    throw new CastleError("spec/invalid", {
      message: formatProblems(parsed.problems, template),
      hint: "choose another --name",
      details: { faults: parsed.problems },
    });
  }
  if (await exists(path)) throw existsError(file);
  const options = await readProxmox();
  const { text, summary } =
    options === undefined
      ? { text: template, summary: [] }
      : await draftFromProxmox(context, { ...options, file, name: parsed.castle.name });
  const schema = pathToFileURL(join(resolvePaths(context).installation, SCHEMA_FILE)).href;
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, `# yaml-language-server: $schema=${schema}\n${text}`, { flag: "wx" }).catch(
    (error: NodeJS.ErrnoException) => {
      throw error.code === "EEXIST" ? existsError(file) : error;
    },
  );
  return { path, summary };
}

function existsError(file: string): CastleError {
  return new CastleError("spec/exists", {
    message: `${file} already exists and was not overwritten`,
    hint: "castle validate checks it; use -f FILE to write a different file",
  });
}

function draftFromProxmox(
  context: HostContext,
  { endpoint, trust, ...options }: ProxmoxOptions & Pick<InitOptions, "file" | "name">,
) {
  const { report, signal } = context;
  return draftSpec({ endpoint, trust, token: readProxmoxToken(context) }, { ...options, report, signal });
}
