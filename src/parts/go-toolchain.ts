import { chmod, copyFile, mkdir } from "node:fs/promises";
import { availableParallelism, totalmem } from "node:os";
import { dirname, join } from "node:path";
import { treeEntries } from "../clients/registry/tree-entries.ts";
import type { HostPlatform } from "../support/architecture.ts";
import { memoize } from "../support/memoize.ts";
import { run } from "../support/run.ts";
import type { GoCaches } from "./go-caches.ts";
import { type PartSource, type PinnedModule, pinsFile } from "./part.ts";
import { prepareStandIns } from "./stand-ins.ts";
import { GIB } from "../support/units.ts";

export interface GoToolchainOptions {
  /** The folder `parts/` with the pinned modules. */
  readonly modules: string;
  readonly caches: GoCaches;
  readonly signal?: AbortSignal | undefined;
}

/** Milliseconds that one program may take to download and build on a slow machine. */
const BUILD_TIMEOUT_MS = 45 * 60_000;

/** Go downloads as many modules in parallel as GOMAXPROCS allows. */
const PARALLEL_DOWNLOADS = 8;

/**
 * Nodes may boot on the same CPUs while the platform is still being built. `run` starts each program in its own
 * session, and with Linux autogroup scheduling, nice only has an effect within a session.
 */
const GIVE_WAY =
  'echo 10 2>/dev/null >/proc/self/autogroup; command -v nice >/dev/null && exec nice -n 10 go "$@"; exec go "$@"';

/** Bytes for each of the compilers, of which one runs on each processor. */
function chooseHeapLimit(): number {
  const share = Math.floor(totalmem() / (availableParallelism() + 2));
  return Math.min(2 * GIB, Math.max(GIB, share));
}

type GoSource = Extract<PartSource, { kind: "go" }>;

/** Builds from the pinned modules with its own caches, ignoring the user's Go settings except the proxy. */
export class GoToolchain {
  readonly #options: GoToolchainOptions;
  /** The file to build with for each file with pins, where that is not the folder's own go.mod. */
  readonly #modfiles = new Map<string, Promise<string | undefined>>();

  constructor(options: GoToolchainOptions) {
    this.#options = options;
  }

  /** @throws CastleError command/failed with what the compiler said */
  async build(source: GoSource, folder: string, { os, architecture }: HostPlatform): Promise<void> {
    const flags = [
      ...(await this.#selectSources(source)),
      "-trimpath",
      // The linker drops debug information anyway; writing it takes a sixth of the compiler's time.
      "-gcflags=all=-dwarf=false",
      "-ldflags",
      `-s -w${source.ldflags === undefined ? "" : ` ${source.ldflags}`}`,
    ];
    for (const [name, path] of Object.entries(source.programs)) {
      const args = ["build", ...flags, "-o", join(folder, name), path];
      await this.#go(source, args, {
        ...(source.cgo === true ? { CGO_ENABLED: "1" } : {}),
        GOOS: os,
        GOARCH: architecture,
      });
    }
  }

  /** Downloads the modules that these programs import, which are far fewer than the pins name. */
  async download(source: GoSource, signal: AbortSignal): Promise<void> {
    const args = ["list", "-deps", ...(await this.#selectSources(source)), ...Object.values(source.programs)];
    await this.#go(source, args, { GOMAXPROCS: String(PARALLEL_DOWNLOADS) }, signal);
  }

  async copyFiles(source: Extract<PartSource, { kind: "module-files" }>, folder: string): Promise<void> {
    const modules = [...new Set(Object.values(source.files).map(({ module }) => module))];
    const homes = new Map<string, string>();
    for (const module of modules) homes.set(module, await this.#sources(source, module));
    for (const [target, { module, path }] of Object.entries(source.files)) {
      const from = join(homes.get(module) ?? "", path);
      const names = path.endsWith("/")
        ? treeEntries(from).flatMap((entry) => (entry.type === "directory" ? [] : entry.path))
        : [""];
      for (const name of names) {
        const file = join(folder, target, name);
        await mkdir(dirname(file), { recursive: true });
        await copyFile(join(from, name), file);
        await chmod(file, 0o644);
      }
    }
  }

  /** The flags that decide which files a program is made of. */
  async #selectSources(source: GoSource): Promise<readonly string[]> {
    const modfile = await this.#modfile(source);
    return [
      ...(modfile === undefined ? [] : [`-modfile=${modfile}`]),
      ...(source.tags === undefined ? [] : ["-tags", source.tags]),
    ];
  }

  /** Folder of a module's sources; downloads them if need be. */
  async #sources(pinned: PinnedModule, module: string): Promise<string> {
    await this.#go(pinned, ["mod", "download", module]);
    return (await this.#go(pinned, ["list", "-m", "-f", "{{.Dir}}", module])).trim();
  }

  #modfile(pinned: PinnedModule): Promise<string | undefined> {
    const { modules, caches } = this.#options;
    const pins = pinsFile(pinned);
    return memoize(this.#modfiles, pins, () =>
      prepareStandIns({
        pins: join(modules, pins),
        work: join(caches.temporary, "instead", pins),
        findSources: (module) => this.#sources(pinned, module),
      }),
    );
  }

  async #go(
    pinned: PinnedModule,
    args: readonly string[],
    settings: Readonly<Record<string, string>> = {},
    signal = this.#options.signal,
  ): Promise<string> {
    const { modules, caches } = this.#options;
    await mkdir(caches.temporary, { recursive: true });
    const { stdout } = await run("/bin/sh", ["-c", GIVE_WAY, "go", ...args], {
      title: ["go", ...args].join(" "),
      cwd: join(modules, pinned.group),
      timeout: BUILD_TIMEOUT_MS,
      env: {
        CGO_ENABLED: "0",
        GOCACHE: caches.build,
        // A -modfile among the arguments wins.
        GOFLAGS: `-mod=readonly -buildvcs=false -modfile=${join(modules, pinsFile(pinned))}`,
        // Most packages compile within the memory limit, and so need no garbage collection.
        GOGC: "off",
        GOMEMLIMIT: String(chooseHeapLimit()),
        GOMODCACHE: caches.modules,
        GOTMPDIR: caches.temporary,
        GOTOOLCHAIN: "local",
        GOWORK: "off",
        ...settings,
      },
      signal,
    });
    return stdout;
  }
}
