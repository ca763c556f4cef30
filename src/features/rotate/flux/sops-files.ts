import { CastleError } from "../../../support/errors/castle-error.ts";
import { commitToTip } from "../../../clients/git/commit-to-tip.ts";
import { Repository, type Tip } from "../../../clients/git/repository.ts";
import { isFile } from "../../../clients/git/tree-entry.ts";
import { detectAnySopsFormat, rotateSopsFile, type SopsContext } from "../../../clients/secrets/sops-file.ts";
import { Secret } from "../../../support/secret.ts";

/** An age key, and the one that takes its place. */
export interface Replacement {
  readonly key: Secret;
  readonly from: string;
  readonly to: string;
}

interface FoundFile {
  readonly path: string;
  readonly text: string;
  /** Undefined: sops cannot open it, because the encrypted text is part of another file. */
  readonly format: string | undefined;
}

const CONFIG_FILE = /(?:^|\/)\.sops\.ya?ml$/;
const BLOBS_PER_CALL = 200;

/** The recipient as it appears in base64, at each of the three offsets. Flux decrypts such values of a Secret too. */
function encodeRecipient(recipient: string): readonly string[] {
  return [0, 1, 2].map((offset) => Buffer.from(recipient.slice(offset)).toString("base64").slice(0, -4));
}

/** The files that are encrypted for these recipients, and the .sops.yaml files that name them. */
export async function findSopsFiles(
  repository: Repository,
  tip: Tip,
  recipients: readonly string[],
): Promise<readonly FoundFile[]> {
  const entries = (await repository.entries(tip)).filter(isFile);
  const encoded = recipients.flatMap(encodeRecipient);
  const found: FoundFile[] = [];
  for (let start = 0; start < entries.length; start += BLOBS_PER_CALL) {
    const batch = entries.slice(start, start + BLOBS_PER_CALL);
    const contents = await repository.contents(batch.map(({ id }) => id));
    for (const { id, path } of batch) {
      const text = contents.get(id)?.toString("utf8") ?? "";
      const isNamed = recipients.some((recipient) => text.includes(recipient));
      if (isNamed && CONFIG_FILE.test(path)) found.push({ path, text, format: "config" });
      else if (isNamed && text.includes("BEGIN AGE ENCRYPTED FILE"))
        found.push({ path, text, format: detectAnySopsFormat(text) });
      else if (encoded.some((part) => text.includes(part))) found.push({ path, text, format: undefined });
    }
  }
  return found;
}

async function reencrypt(
  context: SopsContext,
  { path, text, format }: FoundFile,
  all: readonly Replacement[],
): Promise<string> {
  if (format === "config") return all.reduce((config, { from, to }) => config.replaceAll(from, to), text);
  const used = all.filter(({ from }) => text.includes(from));
  const remove = used.map(({ from }) => from);
  const add = [...new Set(used.map(({ to }) => to))].filter((to) => !text.includes(to));
  const result =
    format === undefined
      ? undefined
      : await rotateSopsFile(context, { text, format, keys: used.map(({ key }) => key) }, { add, remove });
  if (typeof result === "string" && !remove.some((recipient) => result.includes(recipient))) return result;
  const { problem = "has SOPS content that castle cannot re-encrypt", hint } =
    typeof result === "object" ? result : {};
  const byHand = `encrypt it for ${[...new Set(all.map(({ to }) => to))].join(" or ")} yourself, and push`;
  throw new CastleError("secrets/unreadable", {
    message: `${path} in the GitOps repository ${problem}. Flux keeps the old key for now`,
    hint: `${hint === undefined ? "" : `${hint}, or `}${byHand}; then: castle rotate sops-key`,
  });
}

/**
 * Re-encrypts all files of the branch in one commit.
 * @param openBranch for a pull request, if the branch is protected
 * @returns their paths
 * @throws CastleError secrets/unreadable, gitops/…
 */
export async function reencryptRepository(
  context: SopsContext,
  repository: Repository,
  replacements: readonly Replacement[],
  openBranch: (branch: string) => Promise<Repository>,
): Promise<readonly string[]> {
  const recipients = replacements.map(({ from }) => from);
  const files = new Map<string, Uint8Array>();
  const change = { files, message: "castle: re-encrypt for a new SOPS key\n" };
  let base: Tip = { commit: undefined };
  const outcome = await commitToTip(repository, async (tip) => {
    base = tip;
    files.clear();
    for (const file of await findSopsFiles(repository, tip, recipients))
      files.set(file.path, Buffer.from(await reencrypt(context, file, replacements)));
    return { kind: "change", change };
  });
  if (outcome.kind !== "refused") return [...files.keys()];
  const commit =
    outcome.reason.code === "gitops/declined" ? await repository.commit(base, change) : undefined;
  if (commit === undefined) throw outcome.reason;
  const branch = `castle-sops-key-${commit.slice(0, 8)}`;
  if ((await (await openBranch(branch)).push({ commit: undefined }, commit)).kind !== "accepted")
    throw outcome.reason;
  throw new CastleError("gitops/declined", {
    message: `The re-encrypted files are on the branch ${branch}, because ${outcome.reason.message}`,
    hint: `merge that branch into ${repository.remote.branch}, then: castle rotate sops-key`,
  });
}
