import { type Entry, foldCase } from "./kustomization.ts";
import { isMapping } from "../../../spec/config-tree.ts";

const PATH_LISTS = /^(?:resources|bases|components|configurations|crds)$/;
const CONFIGS =
  /^(?:patches|patchesJson6902|replacements|openapi|\w+Generator|generators|transformers|validators)$/;
const PATH_KEYS = /^(?:paths?|files|envs?|targetfilepath)$/;
const ADDRESS =
  /^(?:[a-z+]+:\/\/|git::|[\w.-]+@[\w.-]+[:/]|(?:www\.)?(?:github|gitlab|bitbucket)\.(?:com|org)[/:]|[^\s{]*[?&](?:ref|version|timeout)=)/i;

export function isRemote(path: string): boolean {
  return ADDRESS.test(path);
}

/** Some fields accept YAML in place of a path. */
export function isInline(text: string): boolean {
  return /\n|^\s*\{/.test(text) && !isRemote(text);
}

/** Returns an entry's value with every path replaced. kustomize would download any of them that is a URL. */
export function mapPaths({ field, value, isItem }: Entry, replace: (path: string) => string): unknown {
  const mapValue = (key: string, inner: unknown): unknown => {
    if (Array.isArray(inner)) return inner.map((item) => mapValue(key, item));
    if (typeof inner !== "string" || inner === "" || (key === "paths" && isInline(inner))) return inner;
    const prefix = key === "files" ? (/^[^=/]*=/.exec(inner)?.[0] ?? "") : "";
    return prefix + replace(inner.slice(prefix.length));
  };
  const mapConfig = (config: unknown): unknown => {
    if (Array.isArray(config)) return config.map(mapConfig);
    if (!isMapping(config)) return config;
    const pairs = Object.entries(config).map(([name, inner]) => {
      const key = foldCase(name);
      if (PATH_KEYS.test(key)) return [key, mapValue(key, inner)];
      return [name, key === "replacements" || key === "<<" ? mapConfig(inner) : inner];
    });
    return Object.fromEntries(pairs);
  };
  if (isItem && PATH_LISTS.test(field)) return mapValue("path", value);
  if (isItem && field === "patchesStrategicMerge") return mapValue("paths", value);
  return CONFIGS.test(field) ? mapConfig(value) : value;
}
