import { readdirSync } from "node:fs";
import { join, posix } from "node:path";
import type { HostContext } from "../../cluster/context/context.ts";
import { readTreeFile, type TreeFile } from "./node-files.ts";
import { type DiffReport, mergeReports } from "./documents.ts";

interface Trees {
  readonly before: string;
  readonly after: string;
  readonly changed: readonly string[];
}

const CLUSTER_NAME = /^castle: *["']?([\w-]+)/m;
const SPEC_NAME = /(^|\/)castle\.ya?ml$/;

/** What the changes to castle.yaml, its files, and other Talos configuration do to the nodes. */
export async function findNodeRestarts(context: HostContext, trees: Trees): Promise<DiffReport> {
  const changed = new Set(trees.changed);
  const paths = [
    ...new Set([...listCandidates(trees), ...trees.changed.filter((path) => /\.ya?ml$/.test(path))]),
  ];
  const [before, after] = [readSpecs(trees.before, paths), readSpecs(trees.after, paths)];
  const added = after.filter(({ path }) => before.every((old) => old.path !== path));
  const reports: Partial<DiffReport>[] = [];
  for (const old of before) {
    const next = after.find(({ path }) => path === old.path) ?? added.find(({ name }) => name === old.name);
    if (![...old.inputs, ...(next?.inputs ?? [])].some((path) => changed.has(path))) continue;
    if (next === undefined) {
      const reason = "it no longer describes a cluster; its machines keep running";
      reports.push({ unrendered: [{ object: `File ${old.path}`, reason, isAffected: false }] });
      continue;
    }
    const { compareSpecs } = await import("./node-specs.ts");
    reports.push(await compareSpecs(context, old, next));
  }
  const managed = new Set([...before, ...after].flatMap(({ inputs }) => inputs));
  const others = trees.changed.filter((path) => !managed.has(path));
  return mergeReports([...reports, ...others.map((path) => compareTalosFile(trees, path))]);
}

/** With -f, the file can have any name. Such a file is found in the folders above a changed one. */
function listCandidates({ before, changed }: Trees): readonly string[] {
  const walk = (folder: string): string[] => {
    const isAbove = changed.some((path) => path.startsWith(folder));
    return readdirSync(join(before, folder), { withFileTypes: true }).flatMap((entry) => {
      const { name } = entry;
      if (entry.isDirectory())
        return /^(\.git|\.castle|node_modules)$/.test(name) ? [] : walk(`${folder}${name}/`);
      return /\.ya?ml$/.test(name) && (isAbove || name.includes("castle")) ? [`${folder}${name}`] : [];
    });
  };
  return changed.length === 0 ? [] : walk("");
}

function readSpecs(root: string, paths: readonly string[]) {
  return paths.flatMap((path) => {
    const file = readTreeFile(root, path);
    if (file === undefined) return [];
    const isSpec = SPEC_NAME.test(path)
      ? /(^|[{,]\s*)"?(castle|hypervisor|nodes)"?:/m.test(file.text)
      : CLUSTER_NAME.test(file.text) && /^(hypervisor|nodes):/m.test(file.text);
    return isSpec ? [{ ...file, name: CLUSTER_NAME.exec(file.text)?.[1], inputs: listInputs(file) }] : [];
  });
}

/** The spec and every "@path" that it leads to. It may list too many, but spares most runs from loading the parser. */
function listInputs({ root, path }: TreeFile): readonly string[] {
  const inputs = new Set([path]);
  for (const input of inputs) {
    const { text = "", target = input } = readTreeFile(root, input) ?? {};
    inputs.add(target);
    for (const [, name = ""] of text.matchAll(/["'\s]@([^"'\n]+)/g))
      inputs.add(posix.join(posix.dirname(path), name.trim().replaceAll("\\", "/")));
  }
  return [...inputs];
}

const VERSIONS = [
  [
    "the nodes restart for Talos",
    /(?:\btalos_?version["']? *[:=] *["']?|installer[-\w]*(?:\/[^:\n]{1,100})?:)(v?\d+\.\d+\.[-\w.]+)/gi,
  ],
  [
    "the control plane and the kubelets restart for Kubernetes",
    /(?:\bkubernetes_?version["']? *[:=] *["']?|\/kubelet:)(v?\d+\.\d+\.[-\w.]+)/gi,
  ],
] as const;

function isTalosFile(path: string, text: string): boolean {
  if (/(^|\/)tal(config|env|secret)\.[^/]+$/.test(path)) return true;
  if (/^apiVersion: *["']?(v1\b|\S+\/)/m.test(text) || /(^|\/)\.|taskfile/i.test(path)) return false;
  if (
    /^machine:\s*\n +(type|install|network|kubelet|sysctls|files|features)\b|^apiVersion: v1alpha1\nkind: \w+Config$/m.test(
      text,
    )
  )
    return true;
  return (
    /talos/i.test(path) &&
    /^(machine|cluster|customization|- op):|\b(talos|kubernetes)_?version\b/im.test(text)
  );
}

/** For talhelper's files, machine configurations, and patches that no castle.yaml refers to. */
function compareTalosFile({ before, after }: Trees, path: string): Partial<DiffReport> {
  if (!/\.(ya?ml|j2|tftpl|tmpl|tpl|tfvars|patch)$/.test(path)) return {};
  const texts = [before, after].map((root) =>
    (readTreeFile(root, path)?.text ?? "").replaceAll(/^ *(#.*)?\n/gm, ""),
  );
  if (texts[0] === texts[1] || !texts.some((text) => isTalosFile(path, text))) return {};
  const subject = { object: `File ${path}` };
  const restarts = VERSIONS.flatMap(([effect, pattern]) => {
    const [from, to] = texts.map((text) =>
      [...new Set([...text.matchAll(pattern)].map((match) => match[1]))].join(", "),
    );
    return from && to && from !== to
      ? [{ ...subject, reason: `when you apply it, ${effect} ${from} → ${to}` }]
      : [];
  });
  const [old, next] = texts.map((text) => text.replaceAll(/\bv\d+\.\d+\.\d+/g, ""));
  if (restarts.length > 0 && old === next) return { restarts };
  const reason =
    "castle does not manage this Talos configuration; talosctl apply-config --dry-run shows what it changes on a node";
  return { restarts, unrendered: [{ ...subject, reason, isAffected: false }] };
}
