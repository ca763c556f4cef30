import { readdir, readFile, writeFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { exists } from "../../../support/exists.ts";
import type { SourceFacts } from "../release.ts";
import { findHugoOnPath } from "./find-hugo.ts";
import { findGenerator } from "./generators.ts";
import { hugoHint, parseHugoWarnings, remoteWarnings } from "./hugo-messages.ts";
import { parseHugoSettings, readSettingFiles, remoteFolder, remoteUrls } from "./hugo-settings.ts";
import {
  assertOneHost,
  assertSiteHost,
  findPlainBaseURL,
  moveIntoFolder,
  parseBaseURL,
} from "./site-address.ts";
import { type BuildFolders, type BuiltPages, runSiteProgram } from "./site-program.ts";
import { assertNoUnpublishedPages, maySetUnpublished } from "./unpublished-pages.ts";

/** Hugo omits the path of the base URL from the output, so listed URLs match the files only without one. */
const AT_ROOT = { HUGO_BASEURL: "http://site/" };

interface HugoBuild {
  readonly program: string;
  readonly version: string;
  readonly source: SourceFacts;
  readonly folders: BuildFolders;
  readonly env: Readonly<Record<string, string>>;
  /** Folder for resized pictures of earlier builds, and for Hugo's compiled tools. */
  readonly cache: string;
  /** The host that serves the site; undefined if it is not known, then pages may link to any host. */
  readonly host?: string | undefined;
  /** Hosts from which Hugo may download files; undefined: none. */
  readonly remote?: readonly string[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Builds the pages with the clock set to the commit's time, so that `now` and future posts depend on the commit only.
 * From the network Hugo only gets modules, whose hashes are in go.sum, and files from hosts in castle.lock.
 * @throws CastleError build/failed with file and line, build/unpublished-page, build/base-url, build/timed-out
 */
export async function buildWithHugo(build: HugoBuild): Promise<BuiltPages> {
  const { source, folders } = build;
  const { tree, output } = folders;
  const env = { ...build.env, ...(await castleSettings(build)) };
  const run = async (args: readonly string[], more: Readonly<Record<string, string>> = {}) =>
    runSiteProgram({
      file: build.program,
      args: [...args, "--source", tree, "--clock", source.committedAt],
      tree,
      env: { ...env, ...more },
      signal: build.signal,
    });
  const texts = await readSettingFiles(tree);
  const known = findPlainBaseURL(texts);
  const asking = known === undefined || maySetUnpublished(texts) ? run(["config"]) : undefined;
  asking?.catch(() => undefined);
  const { all } = await run(["--destination", output, "--minify", "--noBuildLock"]).catch((error: unknown) =>
    throwWithHint(error, build),
  );
  const settings = asking === undefined ? undefined : parseHugoSettings((await asking).stdout);
  if (settings !== undefined) {
    await assertNoUnpublishedPages(output, settings, async (...args) => (await run(args, AT_ROOT)).stdout);
    const { languages } = settings;
    if (languages.length > 1 && !(await exists(join(output, "index.html")))) {
      const addressOf = async (language: string) =>
        parseHugoSettings((await run(["config", "--lang", language])).stdout).baseurl;
      assertOneHost(
        new Map(await Promise.all(languages.map(async (name) => [name, await addressOf(name)] as const))),
      );
    }
  }
  await cleanSourceMaps(output, tree);
  const address = parseBaseURL(settings?.baseurl ?? known ?? "");
  const elsewhere = build.host === undefined ? [] : await assertSiteHost(output, address, build.host);
  if (address.folder !== "") await moveIntoFolder(output, address.folder);
  return {
    pages: output,
    prefix: address.folder,
    warnings: [...parseHugoWarnings(all, tree), ...remoteWarnings(all), ...elsewhere],
    listPages: async () => (await run(["list", "all"], AT_ROOT)).stdout,
  };
}

async function isHugoSite(folder: string): Promise<boolean> {
  return (await findGenerator(folder))?.name === "Hugo";
}

/** Lists the pages of a Hugo site that a custom command built, with the Hugo from npm or PATH. */
export async function createPageLister(
  pages: string,
  { folders, env, signal }: Pick<HugoBuild, "folders" | "env" | "signal">,
): Promise<BuiltPages["listPages"]> {
  const tree = (await isHugoSite(folders.tree)) ? folders.tree : dirname(pages);
  if (!(await isHugoSite(tree))) return undefined;
  const PATH = [join(tree, "node_modules", ".bin"), env["PATH"]].join(delimiter);
  const settings = { ...env, ...AT_ROOT, PATH, HUGO_PUBLISHDIR: folders.output };
  const file = await findHugoOnPath(PATH);
  return async () =>
    (await runSiteProgram({ file, args: ["list", "all"], tree, env: settings, signal })).stdout;
}

async function throwWithHint(error: unknown, { folders, version }: HugoBuild): Promise<never> {
  if (!(error instanceof CastleError && error.code === "build/failed")) throw error;
  const { code, message, details } = error;
  const hint = await hugoHint({ message, tree: folders.tree, version });
  throw new CastleError(code, { message, hint, cause: error, details });
}

async function castleSettings(build: HugoBuild): Promise<Record<string, string>> {
  const { folders, cache, version, source, remote } = build;
  return {
    // Compiling Hugo's tools for pictures takes as long as building a hundred pages. Modules are cached here as well.
    HUGO_CACHEDIR: join(cache, "hugo-programs", version),
    // Downloaded content is not part of the commit, unless castle.lock allows it.
    HUGO_SECURITY_HTTP_URLS: remoteUrls(remote),
    ...(remote === undefined
      ? {}
      : { HUGO_CACHES_GETRESOURCE_DIR: await remoteFolder(cache, source.commit) }),
    // Resized pictures are cached by content and filter. Those in the site's repository take precedence.
    ...((await exists(join(folders.tree, "resources")))
      ? {}
      : { HUGO_RESOURCEDIR: join(cache, "hugo", version) }),
  };
}

/**
 * Removes the build folder from source maps, where Sass writes it and Hugo caches it. Its name is random, and a commit
 * must give the same bytes everywhere.
 * @param tree the folder of this build; those of earlier builds are recognized by their name
 */
export async function cleanSourceMaps(output: string, tree: string): Promise<void> {
  const names = await readdir(output, { recursive: true });
  for (const name of names.filter((path) => /\.(?:css|js)\.map$/i.test(path))) {
    const path = join(output, name);
    const text = await readFile(path, "utf8");
    const clean = text
      .replaceAll(`"file://${tree}`, '".')
      .replaceAll(`"${tree}`, '".')
      .replaceAll(/"(?:file:\/\/)?\/[^"\n]*\/castle-release-[^"/]+\/work\/tree(?=["/])/g, '".');
    if (clean !== text) await writeFile(path, clean);
  }
}
