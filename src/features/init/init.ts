import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { draftSpec, type ProxmoxOptions, readProxmoxToken } from "../../clients/machines/providers.ts";
import { type HostContext, resolvePaths } from "../../cluster/context/context.ts";
import { formatProblems } from "../../spec/problem-text.ts";
import { SCHEMA_FILE } from "../../spec/json-schema.ts";
import { parseSpec } from "../../spec/parse.ts";
import {
  type BackupChoices,
  nameUrlValue,
  renderBackupSections,
  renderTemplate,
} from "../../spec/template.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { Secret } from "../../support/secret.ts";
import { storeNewValue } from "../secrets/values.ts";
import { assertChoices } from "./choices.ts";
import type { Dialogue } from "./prompt.ts";
import { type Answers, askQuestions, locateIdentity } from "./questions.ts";
import { describeProtection } from "./summary.ts";

interface InitOptions extends BackupChoices {
  readonly file: string;
  readonly name: string;
  /** Use the template for Proxmox instead of that for the lab. */
  readonly proxmox: boolean;
  /** Called after the name and the file are checked. If it returns undefined, the template is written as it is. */
  readonly readProxmox: () => Promise<ProxmoxOptions | undefined>;
  /** Absent if nobody can be asked. */
  readonly dialogue: Dialogue | undefined;
}

export interface InitResult {
  readonly path: string;
  readonly summary: readonly string[];
  readonly protection: readonly string[];
}

/**
 * Writes a new castle.yaml. With an endpoint, it fits the file to that Proxmox cluster, and `summary` says how.
 * @throws CastleError spec/exists, spec/invalid, command/usage, infra/…, secrets/…
 */
export async function init(
  context: HostContext,
  { file, name, proxmox, readProxmox, dialogue, ...given }: InitOptions,
): Promise<InitResult> {
  const path = resolve(context.cwd, file);
  const kind = proxmox ? "proxmox" : "lab";
  const template = renderTemplate(name, kind);
  const parsed = parseSpec(template, file);
  if ("problems" in parsed) {
    throw new CastleError("spec/invalid", {
      message: formatProblems(parsed.problems, template),
      hint: "choose another --name",
      details: { faults: parsed.problems },
    });
  }
  if (await exists(path)) throw existsError(file);
  assertChoices(given);
  const options = await readProxmox();
  // Before the questions, so that a refusal of Proxmox wastes no answers.
  const draft = options && (await draftFromProxmox(context, { ...options, file, name: parsed.castle.name }));
  const answers: Answers = (await dialogue?.((prompt) => askQuestions(context, prompt, given))) ?? given;
  const text =
    draft === undefined ? renderTemplate(name, kind, answers) : draft.text + renderBackupSections(answers);
  const schema = pathToFileURL(join(resolvePaths(context).installation, SCHEMA_FILE)).href;
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, `# yaml-language-server: $schema=${schema}\n${text}`, { flag: "wx" }).catch(
    (error: NodeJS.ErrnoException) => {
      throw error.code === "EEXIST" ? existsError(file) : error;
    },
  );
  const { receiver, url, isIdentitySaved } = answers;
  if (receiver !== undefined && url !== undefined) await storeUrl(context, file, nameUrlValue(receiver), url);
  if (isIdentitySaved === false) {
    context.report({
      type: "warning",
      message: "Without a copy of your age identity, the backups are lost with this computer",
      hint: `save ${locateIdentity(context)} in another place`,
    });
  }
  return { path, summary: draft?.summary ?? [], protection: describeProtection(answers) };
}

/** @throws CastleError secrets/… */
async function storeUrl(context: HostContext, file: string, name: string, url: Secret): Promise<void> {
  await storeNewValue(context, file, name, url).catch((cause: unknown) => {
    if (!isFailure(cause)) throw cause;
    throw new CastleError(cause.code, {
      message: `Wrote ${file}, but the URL was not stored. ${cause.message}`,
      hint: `${cause.hint ?? "fix that"}; then: castle secrets set ${name} < FILE`,
      cause,
    });
  });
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
