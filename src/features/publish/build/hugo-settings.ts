import { readdir, readFile, mkdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";

/** The settings from `hugo config` that castle needs. */
export interface HugoSettings {
  readonly baseurl: string;
  readonly builddrafts: boolean;
  readonly buildfuture: boolean;
  readonly buildexpired: boolean;
  /** Always empty with an old Hugo. */
  readonly languages: readonly string[];
}

/**
 * Parses `baseurl = "…"` line by line, because old versions of Hugo do not support `--format json`.
 * @param output of `hugo config`; a launcher may print lines before it
 */
export function parseHugoSettings(output: string): HugoSettings {
  const value = (key: string) => new RegExp(`^${key} = (.*?)\\s*$`, "im").exec(output)?.[1] ?? "";
  const isOn = (key: string) => value(key) === "true";
  return {
    baseurl: value("baseurl").replaceAll(/^["']|["']$/g, ""),
    builddrafts: isOn("builddrafts"),
    buildfuture: isOn("buildfuture"),
    buildexpired: isOn("buildexpired"),
    languages: [...output.matchAll(/^\s*\[languages\.([^\].]+)\]/gm)].map(([, name = ""]) => name),
  };
}

/**
 * Reads every file that can contain Hugo's settings. The tree has all of them: site, themes and modules, and castle
 * passes no settings in the environment. Starting Hugo for its settings takes as long as building a few hundred pages,
 * so castle only does that if these files leave a question open.
 */
export async function readSettingFiles(tree: string): Promise<readonly string[]> {
  const names = await readdir(tree, { recursive: true });
  const texts: string[] = [];
  for (const name of names.filter((path) => /\.(?:toml|ya?ml|json)$/i.test(path))) {
    const text = await readFile(join(tree, name), "utf8").catch((error: NodeJS.ErrnoException) => {
      // A folder with such a name, or a dangling link.
      if (error.code === "EISDIR" || error.code === "ENOENT") return "";
      throw error;
    });
    if (RELEVANT.test(text)) texts.push(text);
  }
  return texts;
}

/** Settings that castle needs. Other files are skipped, because data files can be larger than all settings. */
const RELEVANT = /baseurl|build(?:drafts|future|expired)/i;

/**
 * The value of Hugo's setting `security.http.urls`. It has no backslash, because a Dockerfile would interpret it.
 * @param hosts of castle.lock: HOST or HOST:PORT
 */
export function remoteUrls(hosts: readonly string[] = []): string {
  if (hosts.length === 0) return "none";
  const names = hosts.map((host) => host.replaceAll(".", "[.]"));
  return `(?i)^https?://(?:${names.join("|")})(?::[0-9]+)?(?:[/?#]|$)`;
}

/** Days to keep downloaded files after the first build of a commit. */
const KEPT_DAYS = 30;

/**
 * Folder for the files that Hugo downloads for a commit. A second build of the commit on this machine gets the same
 * files, and so the same image; the next commit downloads them again.
 */
export async function remoteFolder(cache: string, commit: string, now = Date.now()): Promise<string> {
  const all = join(cache, "hugo-remote");
  const own = join(all, commit);
  await mkdir(own, { recursive: true });
  for (const name of await readdir(all)) {
    const folder = join(all, name);
    const found = await stat(folder).catch(() => undefined);
    const isOld = found !== undefined && now - found.mtimeMs > KEPT_DAYS * 86_400_000;
    if (isOld && folder !== own) await rm(folder, { recursive: true, force: true });
  }
  return own;
}
