import { posix } from "node:path";
import { getAt, getList } from "../config-tree.ts";
import { CRI_CUSTOMIZATION } from "./boot.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { listDocuments } from "./node-config.ts";

const LEGACY = "io.containerd.grpc.v1.cri";
const IMAGES = "io.containerd.cri.v1.images";
const RUNTIME = "io.containerd.cri.v1.runtime";

// containerd 2 splits the table of containerd 1 in three. Source: the migrations in containerd's plugins/cri.
const SERVER_KEY = /^(?:disable_tcp_service|stream_\w+|enable_tls_streaming|x509_key_pair_streaming)$/;
const IMAGES_KEY =
  /^(?:snapshotter|disable_snapshot_annotations|discard_unpacked_layers|pinned_images|registry|max_concurrent_downloads|image_(?:decryption|pull_\w+)|use_local_image_pull)$/;
const RUNTIME_KEY = /^(?:containerd|cni|cdi_spec_dirs|device_ownership_\w+|enable_(?:cdi|unprivileged_\w+))$/;

/** containerd ignores a setting in the wrong table, and only logs a warning. */
export function checkContainerd({ config, quote }: Subject): readonly Mistake[] {
  const files = getList(config.v1alpha1, "machine.files").filter(
    (file) => posix.join("/", String(getAt(file, "path"))) === CRI_CUSTOMIZATION,
  );
  const documents = listDocuments(config, "CRICustomizationConfig");
  const texts = [...files, ...documents].map((part) => String(getAt(part, "content")));
  // Then containerd converts the whole configuration.
  if (texts.some((text) => /^\s*version\s*=\s*[12]\b/m.test(text))) return [];
  const settings = texts.flatMap(listSettings).filter(([root]) => root === "plugins");
  const present = new Set(settings.map((keys) => formatKeys(keys)));
  const reported = new Set<string>();
  return settings.flatMap((keys) => {
    const right = findRightKeys(keys.slice(1));
    // A file for several versions of Talos may have a setting in both tables.
    if (right === undefined || present.has(formatKeys(["plugins", ...right]))) return [];
    const table = `[${formatKeys(["plugins", ...right.slice(0, -1)])}]`;
    if (reported.has(table)) return [];
    reported.add(table);
    const [key = "", newKey] = [keys.at(-1), right.at(-1)];
    const name = quote(key);
    return {
      id: "containerd-table",
      message:
        keys[1] === LEGACY || keys[1] === "cri"
          ? `${name} is in a table of containerd 1, which most releases of containerd 2 ignore`
          : `containerd ignores ${name}, which is in the wrong table`,
      // A table may be named after a private registry.
      hint: `move it to ${name === key ? table : `its table below [plugins."${right[0]}"]`}${newKey === key ? "" : `, as ${newKey}`}`,
      words: ["content", key],
    };
  });
}

/** Where containerd 2 reads a setting below `plugins`. Undefined: it is not one of the CRI plugins. */
function findRightKeys(keys: readonly string[]): readonly string[] | undefined {
  // Without quotes, each dot of a plugin's name starts a table.
  const length = keys[0] === "io" ? 5 : 1;
  const plugin = keys.slice(0, length).join(".");
  const rest = keys.slice(length);
  const [first = "", second = ""] = rest;
  const isLegacy = plugin === LEGACY || plugin === "cri";
  if (rest.length === 0 || !(isLegacy || plugin === IMAGES || plugin === RUNTIME)) return undefined;
  if (first === "sandbox_image") return [IMAGES, "pinned_images", "sandbox"];
  if (first === "containerd" && IMAGES_KEY.test(second)) return [IMAGES, ...rest.slice(1)];
  if (IMAGES_KEY.test(first)) return [IMAGES, ...rest];
  if (SERVER_KEY.test(first)) return [LEGACY, ...rest];
  return [isLegacy || RUNTIME_KEY.test(first) ? RUNTIME : plugin, ...rest];
}

const KEY = String.raw`(?:[\w-]+|"[^"\n]*"|'[^'\n]*')`;
const KEYS = String.raw`${KEY}(?:[ \t]*\.[ \t]*${KEY})*`;
/** A string of several lines, a table's header, or the key of an assignment. */
const STATEMENT = new RegExp(
  String.raw`"""[^]*?"""|'''[^]*?'''|^[ \t]*\[{1,2}[ \t]*(${KEYS})[ \t]*\]|^[ \t]*(${KEYS})[ \t]*=(?![ \t]*\{)`,
  "gm",
);

/** The full key of each assignment in a TOML text, except for inline tables. */
function listSettings(text: string): readonly (readonly string[])[] {
  let table: readonly string[] = [];
  return [...text.matchAll(STATEMENT)].flatMap(([, header, key]) => {
    if (header !== undefined) table = splitKeys(header);
    return key === undefined ? [] : [[...table, ...splitKeys(key)]];
  });
}

function splitKeys(keys: string): readonly string[] {
  return (keys.match(new RegExp(KEY, "g")) ?? []).map((key) => key.replaceAll(/^["']|["']$/g, ""));
}

function formatKeys(keys: readonly string[]): string {
  return keys.map((key) => (/^[\w-]+$/.test(key) ? key : `"${key}"`)).join(".");
}
