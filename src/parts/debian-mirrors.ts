import { readFile } from "node:fs/promises";
import { ignoreFailure } from "../support/errors/failure.ts";
import type { Environment } from "../support/http.ts";
import { run } from "../support/run.ts";

export interface DebianMirror {
  /** The folder that has `pool`. */
  readonly url: string;
  /** Has the proxy variables for this mirror. */
  readonly env: Environment;
}

/** The mirrors of Debian's two archives, in the order in which they are tried. */
export type DebianMirrors = Readonly<Record<"main" | "security", readonly DebianMirror[]>>;

/** All releases share one pool, so a mirror of any of them usually has bookworm's packages. */
const DEBIAN_SOURCE =
  /^(\S+) (?:bullseye|bookworm|trixie|forky|duke|sid|testing|(?:old|un)*stable)(-security)? main$/gm;

/** @param snapshot the time at which Debian's archives had the wanted files, as 20260131T120000Z */
export async function findDebianMirrors(env: Environment, snapshot: string): Promise<DebianMirrors> {
  const [sources, aptConfig] = await Promise.all([
    readAptSources(env),
    queryApt("apt-config", ["dump"], env),
  ]);
  const debianMirror = trimSlashes(env["CASTLE_DEBIAN_MIRROR"] ?? "");
  const mirror = trimSlashes(env["CASTLE_MIRROR"] ?? "");
  const listUrls = (suffix: string) => {
    if (debianMirror !== "") return [`${debianMirror}${suffix}`];
    const configured = sources.filter((source) => source.suffix === suffix).map(({ url }) => url);
    // Plain HTTP, like apt: caching proxies need it, and the checksums are pinned.
    const upstream = [
      `http://deb.debian.org/debian${suffix}`,
      `http://archive.debian.org/debian${suffix}`,
      `https://snapshot.debian.org/archive/debian${suffix}/${snapshot}`,
    ];
    if (mirror === "") return [...configured, ...upstream];
    return [...upstream.map((url) => `${mirror}/${url.replace(/^\w+:\/\//, "")}`), ...configured];
  };
  const list = (suffix: string) =>
    [...new Set(listUrls(suffix))].map((url) => ({ url, env: applyAptProxy(url, aptConfig, env) }));
  return { main: list(""), security: list("-security") };
}

async function readAptSources(env: Environment): Promise<{ url: string; suffix: string }[]> {
  const args = ["indextargets", "--no-release-info", "--format", "$(REPO_URI) $(RELEASE) $(COMPONENT)"];
  const sources = [];
  for (const [, uri = "", suffix = ""] of (await queryApt("apt-get", args, env)).matchAll(DEBIAN_SOURCE)) {
    // Debian's cloud images name a file with a list of mirrors.
    const file = /^mirror\+file:(.*)/.exec(trimSlashes(uri))?.[1];
    const text = file === undefined ? uri : await readFile(file, "utf8").catch(() => "");
    for (const url of text.match(/^https?:\/\/\S+/gm) ?? []) sources.push({ url: trimSlashes(url), suffix });
  }
  // Other vendors use Debian's release names too. Their repositories are rarely called debian.
  return sources.filter(({ url }) => /debian/i.test(url));
}

/** As in apt, a setting for the host wins over the general one, and both win over the environment. */
function applyAptProxy(url: string, aptConfig: string, env: Environment): Environment {
  if (!URL.canParse(url)) return env;
  const { protocol, hostname } = new URL(url);
  const settings = new Map(
    Array.from(aptConfig.matchAll(/^Acquire::(\S+) "(.+)";$/gim), ([, key = "", value]) => [
      key.toLowerCase(),
      value,
    ]),
  );
  const proxy = [`proxy::${hostname}`, "proxy"]
    .flatMap((key) => [settings.get(`${protocol}:${key}`), settings.get(`http::${key}`)])
    .find(Boolean);
  if (proxy === undefined) return env;
  return /^(?:direct|false)$/i.test(proxy) ? {} : { ...env, http_proxy: proxy, https_proxy: proxy };
}

/** Empty on a host without apt. */
async function queryApt(
  program: string,
  args: readonly string[],
  { PATH = "", APT_CONFIG = "" }: Environment,
): Promise<string> {
  if (PATH === "") return "";
  return (await run(program, args, { env: { PATH, APT_CONFIG } }).catch(ignoreFailure))?.stdout ?? "";
}

function trimSlashes(url: string): string {
  return url.replace(/\/+$/, "");
}
