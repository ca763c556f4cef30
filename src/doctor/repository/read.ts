import { extname } from "node:path";
import type { DoctorInput, Diagnosis } from "../disease.ts";
import { parseHeredocs } from "../manifests/heredoc.ts";
import {
  type LooseDocument,
  type Manifest,
  type ReadYaml,
  manifestsOf,
  readYaml,
} from "../manifests/manifest.ts";
import { unseenObjects } from "../unseen.ts";
import { render } from "./repository.ts";
import { SourceFiles } from "./source-files.ts";

/** What a doctor reads of one path: a file, a folder of manifests, or a repository. */
export interface ReadPath {
  /** Apart from each other: one for each cluster, and for each app whose cluster is unknown. */
  readonly charts: readonly DoctorInput[];
  /** Of what does not build. */
  readonly diagnoses: readonly Diagnosis[];
  /** Files that cannot be read, as sentences with FILE:LINE. */
  readonly unread: readonly string[];
  /** What is known and not looked at, as sentences. */
  readonly unseen: readonly string[];
}

/**
 * @param path as typed
 * @param cwd where castle was called: places are named as seen from there
 */
export function readPath(path: string, cwd: string): ReadPath {
  const files = new SourceFiles(path, cwd);
  const all = files.paths().filter((file) => readerOf(file) !== undefined);
  const yaml = all.filter((file) => readerOf(file) === "yaml");
  const { clusters, diagnoses, unread: needed, isGoverned, hasApps } = render(files, yaml);
  const plain: { manifests: Manifest[]; others: LooseDocument[] } = { manifests: [], others: [] };
  const unread = [...needed];
  const unseen: string[] = [];
  for (const file of all) {
    const governed = isGoverned(file);
    const { manifests, others, faults } =
      readerOf(file) === "yaml"
        ? manifestsOf(files.yaml(file, "kubectl"), files.show(file))
        : readEmbedded(files, file);
    if (!governed) plain.manifests.push(...manifests);
    plain.others.push(...others);
    const [fault] = governed && !files.isTemplate(file) ? [] : faults;
    if (fault === undefined) continue;
    const place = files.place(file, fault.line);
    if (files.isTemplate(file))
      unseen.push(`${place} is a template, which becomes YAML somewhere else: not looked at`);
    else if (/encrypted/.test(fault.reason)) unseen.push(`${files.show(file)}: ${fault.reason}`);
    else unread.push(`${place} cannot be read: ${fault.reason}`);
  }
  const beside = { manifests: plain.manifests, unseen: [], isLeftOver: hasApps };
  const parts = [...clusters, beside].filter(
    ({ manifests, unseen: named }) => manifests.length + named.length > 0,
  );
  const charts = parts.map(
    (part): DoctorInput => ({
      ...part,
      others: [],
      repository: { isWhole: files.given === files.root, documents: plain.others },
      elsewhere: parts.flatMap((other) => (other === part ? [] : other.manifests)),
    }),
  );
  for (const { source, origin } of clusters.flatMap((cluster) => cluster.unseen)) {
    if (source.startsWith("remote ")) unseen.push(`${origin}: ${source} is not looked at`);
  }
  const helm = charts.flatMap(unseenObjects).filter(({ source }) => source.startsWith("Helm chart "));
  const count = new Set(helm.map(({ source, origin }) => `${source} ${origin}`)).size;
  if (count > 0) unseen.push(`what ${count} Helm chart${count === 1 ? " makes" : "s make"} is not looked at`);
  return {
    charts: plain.others.length === 0 ? charts : [...charts, { manifests: [], others: plain.others }],
    diagnoses,
    unread,
    unseen: [...new Set(unseen)],
  };
}

type Reader = "yaml" | "enclosed";

function readerOf(file: string): Reader | undefined {
  const extension = extname(file).toLowerCase();
  if (extension === ".yaml" || extension === ".yml") return "yaml";
  return extension === ".tf" || extension === ".sh" ? "enclosed" : undefined;
}

/** Most of what scripts write is no YAML, and is ignored. */
function readEmbedded(files: SourceFiles, file: string): ReadYaml {
  let text: string;
  try {
    text = files.text(file);
  } catch {
    return { manifests: [], others: [], faults: [] };
  }
  const found = parseHeredocs(text).map((one) => readYaml(one.text, files.show(file), one.line));
  return {
    manifests: found.flatMap(({ manifests }) => manifests),
    others: found.flatMap(({ others }) => others),
    faults: [],
  };
}
