import { once } from "node:events";
import { readdir, readFile, stat } from "node:fs/promises";
import { extname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openDashboardSources } from "../../features/dashboard/dashboard-sources.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { type DashboardFile, serveDashboard } from "../../features/dashboard/server.ts";
import { History } from "../../features/dashboard/history.ts";
import { DashboardWatcher } from "../../features/dashboard/watcher.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { homeOf } from "../../cluster/infrastructure/home.ts";
import { openBrowser } from "../open-browser.ts";
import type { Context } from "../context.ts";
import { type FileFlags, fileFlag, type OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

interface DashboardFlags extends FileFlags, OutputFlags {
  readonly port: number;
  readonly open: boolean;
}

export const showDashboard = createCommand(
  async (context, { file, output, port, open }: DashboardFlags, ...specs: readonly string[]) => {
    const { signal, now } = context;
    const castles = await loadCastles(context, specs.length === 0 ? [file] : specs);
    const opened = castles.map((one) => ({ ...one, sources: openDashboardSources(one) }));
    const watchers = opened.map(({ castle, folder, path, sources }) => {
      const history = new History(join(homeOf(folder, castle.name).folder, "dashboard.json"), now);
      const isDefault = path === resolve(context.cwd, fileFlag.file.default);
      return new DashboardWatcher(castle, { sources, history, now, ...(isDefault ? {} : { file: path }) });
    });
    if (output === "json") {
      const documents = await Promise.all(watchers.map((watcher) => watcher.look(signal)));
      return { kind: "Dashboard", data: { castles: documents }, text: "" };
    }
    await serveUntilInterrupted(context, { watchers, port, open });
    return { kind: "Passed" };
  },
);

async function serveUntilInterrupted(
  { process, signal }: Context,
  options: {
    readonly watchers: readonly DashboardWatcher[];
    readonly port: number;
    readonly open: boolean;
  },
): Promise<void> {
  const { watchers, port } = options;
  let shallOpen = options.open;
  const onAddress = (address: string) => {
    process.stdout.write(`${address}\n`);
    if (shallOpen) openBrowser(address, signal).catch(ignoreFailure);
    shallOpen = false;
  };
  const server = await serveDashboard({ port, watchers, files: await readPage(), onAddress }).catch(
    (cause: NodeJS.ErrnoException) => {
      if (cause.code !== "EADDRINUSE") throw cause;
      throw new CastleError("command/usage", {
        message: `Port ${port} is already in use, possibly by another dashboard`,
        hint: "omit --port to use a free port",
        cause,
      });
    },
  );
  process.stderr.write(
    "Press Ctrl-C to stop. Each URL works once; after you use it, a new one is printed.\n",
  );
  // Start loading data while the browser opens.
  void watchers[0]?.prepare(signal);
  if (!signal.aborted) await once(signal, "abort");
  await server.close();
}

/** @throws CastleError spec/…, command/usage if a folder has no spec */
async function loadCastles(context: Context, paths: readonly string[]): Promise<readonly CastleContext[]> {
  const files = await Promise.all(paths.map((path) => findSpecs(resolve(context.cwd, path))));
  return Promise.all(files.flat().map((file) => loadCastle(context, file)));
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
  const names = (await readdir(folder)).filter((name) => extname(name) in TYPES);
  return new Map(
    await Promise.all(
      names.map(async (name) => {
        const type = TYPES[extname(name)] ?? "application/octet-stream";
        return [`/${name}`, { type, content: await readFile(join(folder, name)) }] as const;
      }),
    ),
  );
}
