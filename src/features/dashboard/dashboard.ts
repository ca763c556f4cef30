import { readdir, readFile, stat } from "node:fs/promises";
import { extname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { HostContext } from "../../cluster/context/context.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { openDashboardSources } from "./dashboard-sources.ts";
import { History } from "./history.ts";
import { type DashboardFile, serveDashboard, type DashboardServer, type ServerOptions } from "./server.ts";
import { DashboardWatcher } from "./watcher.ts";

/**
 * Creates a watcher for each cluster in these files and folders.
 * @param defaultFile the page adds `-f FILE` to the commands of every other cluster
 * @throws CastleError spec/…, command/usage if a folder has no spec
 */
export async function openWatchers(
  context: HostContext,
  paths: readonly string[],
  defaultFile: string,
): Promise<readonly DashboardWatcher[]> {
  const { cwd, now } = context;
  const files = await Promise.all(paths.map((path) => findSpecs(resolve(cwd, path))));
  const castles = await Promise.all(files.flat().map((file) => loadCastle(context, file)));
  return castles.map((one) => {
    const { castle, folder, path } = one;
    const sources = openDashboardSources(one);
    const history = new History(homeOf(folder, castle.name).dashboard, now);
    const isDefault = path === resolve(cwd, defaultFile);
    return new DashboardWatcher(castle, { sources, history, now, ...(isDefault ? {} : { file: path }) });
  });
}

/** Serves the page, and starts to read the first cluster. @throws CastleError command/usage if the port is in use */
export async function startDashboard(
  options: Omit<ServerOptions, "files">,
  signal: AbortSignal,
): Promise<DashboardServer> {
  const { port } = options;
  const server = await serveDashboard({ ...options, files: await readPage() }).catch(
    (cause: NodeJS.ErrnoException) => {
      if (cause.code !== "EADDRINUSE") throw cause;
      throw new CastleError("command/usage", {
        message: `Port ${port} is already in use, possibly by another dashboard`,
        hint: "omit --port to use a free port",
        cause,
      });
    },
  );
  // Start loading data while the browser opens.
  void options.watchers[0]?.prepare(signal);
  return server;
}

/** Returns a file as it is. For a folder, finds the specs in it and in its direct subfolders. */
async function findSpecs(path: string): Promise<readonly string[]> {
  const isFolder = await stat(path).then((found) => found.isDirectory(), ignoreFailure);
  if (isFolder !== true) return [path];
  const entries = await readdir(path, { withFileTypes: true });
  const folders = [path, ...entries.flatMap(({ name }) => (name.startsWith(".") ? [] : [join(path, name)]))];
  const files = (await Promise.all(folders.map(listYaml))).flat();
  const texts = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
  const specs = files.filter((_, index) => /^castle:/m.test(texts[index] ?? ""));
  if (specs.length > 0) return specs;
  throw new CastleError("command/usage", {
    message: `No cluster configuration found in ${path} or its subfolders`,
    hint: "castle init creates one; castle dashboard FILE … shows several clusters",
  });
}

async function listYaml(folder: string): Promise<readonly string[]> {
  const names = await readdir(folder).catch(() => []);
  return names.filter((name) => /\.ya?ml$/.test(name)).map((name) => join(folder, name));
}

const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};

/** Reads the page's files, which scripts/bundle.js writes next to the bundle. */
async function readPage(): Promise<ReadonlyMap<string, DashboardFile>> {
  const folder = fileURLToPath(new URL("dashboard/", import.meta.url));
  const files = new Map<string, DashboardFile>();
  for (const name of await readdir(folder)) {
    const type = TYPES[extname(name)];
    if (type !== undefined) files.set(`/${name}`, { type, content: await readFile(join(folder, name)) });
  }
  return files;
}
