import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { downloadModule } from "./go-module.ts";

// Generates src/spec/mistakes/kubernetes-settings.json: the feature gates, the kubelet's configuration fields, and the
// flags of each minor version of Kubernetes and etcd, read from the Go source. The file lists its releases. Add one, or
// replace that of its minor:
//   npx tsx scripts/kubernetes-settings.ts v1.37.3 v3.7.1

const TARGET = new URL("../src/spec/mistakes/kubernetes-settings.json", import.meta.url);

/** In the order of registration. Older releases lack some of these files. */
const GATE_FILES = [
  "client-go/features/known_features.go",
  "component-base/logs/api/v1/kube_features.go",
  "component-base/metrics/features/kube_features.go",
  "component-base/zpages/features/kube_features.go",
  "controller-manager/pkg/features/kube_features.go",
  "apiserver/pkg/features/kube_features.go",
  "apiextensions-apiserver/pkg/features/kube_features.go",
  "kubernetes/pkg/features/kube_features.go",
  "kubernetes/pkg/features/versioned_kube_features.go",
];
const TYPE_FILES = [
  "kubelet/config/v1beta1/types.go",
  "component-base/logs/api/v1/types.go",
  "component-base/tracing/api/v1/types.go",
];
const SCALARS: Readonly<Record<string, string>> = {
  bool: "boolean",
  string: "string",
  int32: "integer",
  int64: "integer",
  uint32: "integer",
  float64: "number",
  Duration: "duration",
  TimeOrMetaDuration: "any",
};

const COMMANDS = {
  "kube-apiserver": "NewAPIServerCommand",
  "kube-controller-manager": "NewControllerManagerCommand",
  "kube-proxy": "NewProxyCommand",
  "kube-scheduler": "NewSchedulerCommand",
  kubelet: "NewKubeletCommand",
};
const FLAG_MODULES = ["kubernetes", "apiserver", "cloud-provider", "component-base", "controller-manager"];
/** Added to every command when it runs. */
const COMMON_FLAGS = ["help", "log-flush-frequency", "v", "version", "vmodule"];

const minorOf = (version: string) => Number(version.split(".")[1]);
const wanted = [...(readFileSync(TARGET, "utf8").match(/v[13]\.\d+\.\d+/g) ?? []), ...process.argv.slice(2)];
const listReleases = (major: string) =>
  [...new Map(wanted.filter((one) => one.startsWith(major)).map((one) => [minorOf(one), one]))].sort(
    ([one], [other]) => one - other,
  );
const [kubernetes, etcd] = [listReleases("v1."), listReleases("v3.")];
writeFileSync(
  TARGET,
  `{"releases":${JSON.stringify(Object.fromEntries(kubernetes))},
"etcdReleases":${JSON.stringify(Object.fromEntries(etcd))},
"gates":${formatHistories(readGates)},
"kubelet":${formatHistories(readKubeletFields)},
"flags":${formatHistories(readKubernetesFlags)},
"etcdFlags":${formatHistories(readEtcdFlags, etcd)}}\n`,
);

/** One line for each name, with its value in the minor versions that change it; null: removed. */
function formatHistories(
  read: (release: string) => ReadonlyMap<string, unknown>,
  releases = kubernetes,
): string {
  const tables = releases.map(([minor, release]) => [minor, read(release)] as const);
  const names = [...new Set(tables.flatMap(([, table]) => [...table.keys()]))].sort();
  const lines = names.map((name) => {
    const values = tables.map(([minor, table]) => [minor, JSON.stringify(table.get(name) ?? null)] as const);
    const changes = values.filter(([, value], index) => value !== (values[index - 1]?.[1] ?? "null"));
    return `"${name}":{${changes.map(([minor, value]) => `"${minor}":${value}`).join(",")}}`;
  });
  return `{\n${lines.join(",\n")}\n}`;
}

function downloadKubernetes(module: string, release: string): string {
  return downloadModule(
    `k8s.io/${module}@${module === "kubernetes" ? release : release.replace("v1.", "v0.")}`,
  );
}

/** Without comments. */
function readSources(release: string, files: readonly string[]): string {
  return files
    .map((file) => {
      const [module = "", ...path] = file.split("/");
      const absolute = join(downloadKubernetes(module, release), ...path);
      return existsSync(absolute) ? readFileSync(absolute, "utf8") : "";
    })
    .join("\n")
    .replaceAll(/\s*\/\/.*/g, "");
}

function readGates(release: string): ReadonlyMap<string, unknown> {
  const source = readSources(release, GATE_FILES);
  // A constant is not always named like its gate.
  const constants = new Map(
    Array.from(
      source.matchAll(/^(?:\t|const )(\w+)[ \w.]*= (?:[\w.]+\()?(?:"(\w+)"|(true|false))\)?$/gm),
      (match) => [match[1], match[2] ?? match[3]],
    ),
  );
  const resolve = (constant = "") => {
    const value = constants.get(constant.replace(/.*\./, ""));
    if (value === undefined) throw new Error(`${release} does not define ${constant}`);
    return value;
  };
  const gates = new Map<string, object>();
  for (const [, constant, body = ""] of source.matchAll(/^\t+([\w.]+): +\{((?:[^{}]|\{[^{}]*\})*)\}/gm)) {
    const name = resolve(constant);
    if (!body.includes("PreRelease:")) {
      const needs = (body.match(/[\w.]+(?![\w.(])/g) ?? []).map(resolve);
      if (needs.length > 0) gates.set(name, { ...gates.get(name), needs });
      continue;
    }
    const spec = (body.match(/\{[^{}]*\}/g) ?? [body]).findLast(
      (one) => Number(/\bVersion: [\w.]+\("1\.(\d+)/.exec(one)?.[1] ?? 0) <= minorOf(release),
    );
    if (spec === undefined) continue;
    const [, value = "false"] = /\bDefault: +(\w+)/.exec(spec) ?? [];
    const on = (constants.get(value) ?? value) === "true";
    gates.set(name, { ...gates.get(name), on, locked: /LockToDefault: +true/.test(spec) || undefined });
  }
  return gates;
}

/** The type of each field by its path, in which * is an item of a list or a value of a map. */
function readKubeletFields(release: string): ReadonlyMap<string, string> {
  const source = readSources(release, TYPE_FILES);
  const fields = new Map<string, string>();
  const addStruct = (prefix: string, body: string) => {
    for (const [, type = "", name] of body.matchAll(/(\S+) +`json:"(\w*)[,"]/g)) {
      if (name) addField(`${prefix}${name}`, type);
      else if (type !== "metav1.TypeMeta") addStruct(prefix, findStruct(type) ?? "");
    }
  };
  const findStruct = (name: string) => new RegExp(`^type ${name} struct \\{([^}]*)`, "m").exec(source)?.[1];
  const addField = (path: string, type: string): void => {
    const [, container, item = ""] = /^(\[\]|map\[string\])(.*)/.exec(type) ?? [];
    const name = type.replace(/^\*?(?:\w+\.)?/, "");
    if (container !== undefined) {
      fields.set(path, container === "[]" ? "list" : "map");
      addField(`${path}.*`, item);
      return;
    }
    const body = SCALARS[name] === undefined ? findStruct(name) : undefined;
    const alias = new RegExp(`^type ${name} (?!struct)(\\S+)$`, "m").exec(source)?.[1];
    if (alias !== undefined) addField(path, alias);
    else fields.set(path, SCALARS[name] ?? (body === undefined ? "any" : "object"));
    addStruct(`${path}.`, body ?? "");
  };
  addStruct("", findStruct("KubeletConfiguration") ?? "");
  return fields;
}

/** By PROGRAM FLAG. */
function readKubernetesFlags(release: string): ReadonlyMap<string, true> {
  const modules = FLAG_MODULES.map((module) => `k8s.io/${module}=${downloadKubernetes(module, release)}`);
  const required = readSources(release, ["kubernetes/go.mod"]).matchAll(
    /^\t(github\.com\/(?:spf13\/pflag|google\/cadvisor\/lib)) (v\S+)/gm,
  );
  for (const [, module, version] of required)
    modules.push(`${module}=${downloadModule(`${module}@${version}`)}`);
  const roots = Object.entries(COMMANDS).map(
    ([name, command]) => `k8s.io/kubernetes/cmd/${name}/app.${command}`,
  );
  const found = findFlags(modules, roots);
  const flags = Object.keys(COMMANDS).flatMap((name, index) =>
    [...COMMON_FLAGS, ...(found[index] ?? [])].map((flag) => `${name} ${flag.replaceAll("_", "-")}`),
  );
  // kube-proxy takes the global flags of the packages that it imports, which were those of cAdvisor.
  if (minorOf(release) <= 36) flags.push("kube-proxy boot-id-file", "kube-proxy machine-id-file");
  return new Map(flags.map((flag) => [flag, true]));
}

function readEtcdFlags(release: string): ReadonlyMap<string, true> {
  const modules = ["server", "pkg"]
    .map((name) => `go.etcd.io/etcd/${name}/v3`)
    .map((module) => `${module}=${downloadModule(`${module}@${release}`)}`);
  const roots = ["newConfig", "ignored"].map((name) => `go.etcd.io/etcd/server/v3/etcdmain.${name}`);
  return new Map(
    findFlags(modules, roots)
      .flat()
      .map((flag) => [`etcd ${flag}`, true]),
  );
}

/** The flags of each root. */
function findFlags(modules: readonly string[], roots: readonly string[]): readonly (readonly string[])[] {
  const program = join(import.meta.dirname, "component-flags.go");
  const output = execFileSync("go", ["run", program, ...modules, "--", ...roots], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  const found = z.record(z.string(), z.array(z.string())).parse(JSON.parse(output));
  return roots.map((root) => found[root] ?? []);
}
