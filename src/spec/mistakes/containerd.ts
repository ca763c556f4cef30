import { posix } from "node:path";
import { parse, TomlError } from "smol-toml";
import { getAt, getList, isMapping } from "../config-tree.ts";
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
  const tables: unknown[] = [];
  for (const text of [...files, ...documents].map((part) => getAt(part, "content"))) {
    if (typeof text !== "string") continue;
    try {
      tables.push(parse(text, { integersAsBigInt: true }));
    } catch (error) {
      if (!(error instanceof TomlError)) throw error;
      // The rest of the parser's message quotes the text, which may have a registry's password.
      const message = `containerd's settings are not valid TOML in line ${error.line}: ${/: (.*)/.exec(error.message)?.[1]}`;
      const hint = 'put strings in quotes, as in key = "value", and define each key and table only once';
      return [{ id: "containerd-syntax", message, hint, isCertain: true, words: ["content", text] }];
    }
  }
  // Then containerd converts the whole configuration.
  if (tables.some((table) => [1, 2].includes(Number(getAt(table, "version"))))) return [];
  const settings = tables.flatMap((table) => listKeys(table)).filter(([root]) => root === "plugins");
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

/** The full key of each setting. A list is one setting. */
function listKeys(table: unknown, keys: readonly string[] = []): readonly (readonly string[])[] {
  if (!isMapping(table)) return [keys];
  return Object.entries(table).flatMap(([key, value]) => listKeys(value, [...keys, key]));
}

function formatKeys(keys: readonly string[]): string {
  return keys.map((key) => (/^[\w-]+$/.test(key) ? key : `"${key}"`)).join(".");
}
