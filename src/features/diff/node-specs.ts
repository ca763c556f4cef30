import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { HostContext } from "../../cluster/context/context.ts";
import { deferTalosctl } from "../../cluster/tools/programs.ts";
import { predictEnvironment } from "../../cluster/config/validate-configs.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { compareConfigs, needsReboot } from "../../cluster/node/config-diff.ts";
import { detectSopsFormat } from "../../clients/secrets/sops-file.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { listLocked } from "../../spec/locked-files.ts";
import { type ParsedSpec, parseSpec } from "../../spec/parse.ts";
import { NOT_READ, type ReferencedFile } from "../../spec/references.ts";
import { parsePlaceholder } from "../../spec/values.ts";
import { withVersions } from "../../spec/versions.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { Secret } from "../../support/secret.ts";
import { renderConfigs } from "../../clients/talos/config.ts";
import { buildPatches } from "../../clients/talos/patches.ts";
import { generateSecrets } from "../../clients/talos/secrets.ts";
import { QUICK_SECRETS_CONTRACT, UNUSED_DISK_KEY } from "../../clients/talos/validate.ts";
import { MAX_FILE_MIB, readTreeFile, type TreeFile } from "./node-files.ts";
import { type DiffReport, mergeReports } from "./documents.ts";
import { explainRestart, findRemovedDisks, findShrunkDisks } from "./node-machines.ts";

const MAX_TOTAL_BYTES = 24 * 2 ** 20;

/** Unlike `parseWithFiles`, it uses no key, variable, secret store, or file outside the tree. These stay locked. */
function parseInTree({ root, path, text }: TreeFile): ParsedSpec {
  const files = new Map<string, ReferencedFile>();
  let total = 0;
  for (;;) {
    const parsed = parseSpec(text, path, files);
    if (!("problems" in parsed) || parsed.unread.length === 0) return parsed;
    for (const name of parsed.unread) {
      const isRead = !parsePlaceholder(name) && !posix.isAbsolute(name) && total <= MAX_TOTAL_BYTES;
      const content = isRead ? readTreeFile(root, posix.join(posix.dirname(path), name))?.text : undefined;
      const bytes = Buffer.from(content ?? "");
      const isLocked = content === undefined || detectSopsFormat(content) !== undefined;
      total += bytes.length;
      files.set(name, {
        bytes,
        text: new Secret(isLocked ? "" : content),
        encrypted: isLocked,
        ...(isLocked && { locked: NOT_READ }),
      });
    }
  }
}

/** Compares two versions of a castle.yaml, and assumes that the cluster matches the first. */
export async function compareSpecs(
  context: HostContext,
  oldFile: TreeFile,
  file: TreeFile,
): Promise<Partial<DiffReport>> {
  const subject = { object: `File ${file.path}` };
  const explain = (reason: string, isAffected = true) => ({
    unrendered: [{ ...subject, reason, isAffected }],
  });
  const [old, next] = [parseInTree(oldFile), parseInTree(file)];
  // Without the problem's message, which may quote a value.
  if ("problems" in next) {
    const [{ file: name, line }] = next.problems;
    return explain(`it is invalid at ${name}:${line}; castle validate shows why`);
  }
  if ("problems" in old)
    return explain("it is invalid in the base; castle plan shows which nodes restart", false);
  const [before, after] = [old.castle, next.castle];
  const reports: Partial<DiffReport>[] = listUnreadChanges(before, after).map((name) =>
    explain(
      `${name} is encrypted, missing from the repository, or larger than ${MAX_FILE_MIB} MiB; castle plan shows which nodes restart`,
    ),
  );
  // Without a version in castle.yaml, a cluster keeps the one that it runs.
  const isPinned = (key: "talos" | "kubernetes") =>
    old.spec[key]?.version !== undefined && next.spec[key]?.version !== undefined;
  for (const key of ["talos", "kubernetes"] as const)
    if (!isPinned(key) && next.spec[key]?.version !== undefined)
      reports.push(
        explain(
          `the base does not state ${key}.version; if the cluster runs another one than ${after[key].version}, castle upgrade applies it`,
          false,
        ),
      );
  const base = setVersions(
    before,
    isPinned("talos") ? before : after,
    isPinned("kubernetes") ? before : after,
  );
  if (before.network.cni !== after.network.cni) {
    const message = `network.cni cannot change from ${before.network.cni} to ${after.network.cni} in a running cluster, so castle up refuses the change`;
    reports.push({
      problems: [
        {
          ...subject,
          rule: "refused",
          message,
          fix: 'keep the old value, and read "Change the CNI" in docs/tasks/network.md',
        },
      ],
    });
  }
  const settings = await findBootSettings(context, before, setVersions(after, before, before)).catch(
    (error: unknown) => {
      if (!isFailure(error)) throw error;
      reports.push(explain(`the machine configurations were not compared: ${error.message}`));
      return undefined;
    },
  );
  const nodes = base.nodes.map((node) =>
    compareNode(node, { before: base, after }, settings?.get(node.name) ?? [], `${file.path}:1`),
  );
  return mergeReports([...reports, ...nodes]);
}

function setVersions(castle: Castle, { talos }: Castle, { kubernetes }: Castle): Castle {
  return withVersions(castle, { talos: talos.version, kubernetes: kubernetes.version });
}

function listUnreadChanges(before: Castle, after: Castle): readonly string[] {
  const names = new Set([before, after].flatMap((castle) => listLocked(castle)).map(({ name }) => name));
  return [...names].filter(
    (name) =>
      !parsePlaceholder(name) &&
      !isDeepStrictEqual(before.files?.get(name)?.bytes, after.files?.get(name)?.bytes),
  );
}

function compareNode(
  node: CastleNode,
  { before, after }: Record<"before" | "after", Castle>,
  settings: readonly string[],
  place: string,
): Partial<DiffReport> {
  const subject = { object: `Node ${node.name}`, place };
  const next = after.nodes.find(({ name }) => name === node.name);
  const refusals = next === undefined ? [] : findShrunkDisks(node, next);
  const reason =
    next === undefined
      ? "it is no longer listed; castle up refuses to continue until castle scale has removed it"
      : explainRestart({ castle: before, node }, { castle: after, node: next }, settings);
  return {
    restarts: reason === "" || refusals.length > 0 ? [] : [{ ...subject, reason }],
    data: findRemovedDisks(node, next).map((loss) => ({
      ...subject,
      ...loss,
      fate: "left-behind",
      claims: [],
    })),
    problems: refusals.map((refusal) => ({ ...subject, ...refusal, rule: "refused" })),
    unrendered: [],
  };
}

function listPatches(castle: Castle, name: string) {
  const node = castle.nodes.find((one) => one.name === name);
  return (
    node && [node.adopted?.contract, buildPatches(castle, node, predictEnvironment(castle), UNUSED_DISK_KEY)]
  );
}

/** By node, the changed settings that Talos reads only when it boots. Runs talosctl only if a node's patches differ. */
async function findBootSettings(
  context: HostContext,
  before: Castle,
  after: Castle,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const names = before.nodes
    .map(({ name }) => name)
    .filter((name) => {
      const patches = listPatches(after, name);
      return patches !== undefined && !isDeepStrictEqual(listPatches(before, name), patches);
    });
  if (names.length === 0) return new Map();
  const scratch = await openScratch("diff-nodes");
  try {
    const tool = { path: deferTalosctl(context, before), folder: scratch.path, signal: context.signal };
    const secrets = { bundle: await generateSecrets(tool, QUICK_SECRETS_CONTRACT), diskKey: UNUSED_DISK_KEY };
    // `renderConfigs` refuses locked files, which both sides leave out here.
    const render = (castle: Castle) =>
      renderConfigs(tool, { ...castle, files: new Map() }, predictEnvironment(castle), secrets);
    const configs = [await render(before), await render(after)];
    return new Map(
      names.map((name) => {
        const [old = "", next = ""] = configs.map(({ nodes }) => nodes.get(name)?.reveal());
        return [
          name,
          compareConfigs(old, next)
            .map(({ path }) => path)
            .filter((path) => needsReboot(path, before.talos.version)),
        ];
      }),
    );
  } finally {
    await scratch.remove();
  }
}
