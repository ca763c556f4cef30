import { join } from "node:path";
import { execa, ExecaError } from "execa";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { withoutCredentials } from "../../../spec/problem.ts";
import type { SourceFacts } from "../release.ts";

/** Temporary folders of a build. */
export interface BuildFolders {
  /** The exported commit, or the site's folder in it. */
  readonly tree: string;
  /** Empty folder for the pages. */
  readonly output: string;
  /** HOME and TMPDIR of the site's program, so that user settings and earlier builds have no effect. */
  readonly home: string;
}

export interface BuiltPages {
  /** Folder with the pages. */
  readonly pages: string;
  /** Its subfolder for the path of the site's base URL; empty if there is none. */
  readonly prefix: string;
  readonly warnings: readonly string[];
  /** Runs `hugo list all`; undefined for other sites. */
  readonly listPages?: (() => Promise<string>) | undefined;
}

export function buildFolders(work: string): BuildFolders {
  return { tree: join(work, "tree"), output: join(work, "output"), home: join(work, "home") };
}

/** Variables that say where tools and packages come from: proxies, certificates, registries, and installations. */
const INHERITED =
  /^(?:(?:https?|all|no)_proxy|SSL_CERT_(?:FILE|DIR)|NODE_EXTRA_CA_CERTS|(?:REQUESTS|CURL)_CA_BUNDLE|npm_config_(?:registry|cafile|userconfig)|(?:YARN|COREPACK)_NPM_REGISTRY(?:_SERVER)?|(?:PIP|UV)_(?:(?:EXTRA_)?INDEX_URL|DEFAULT_INDEX|TRUSTED_HOST|CERT|CONFIG_FILE)|GOPROXY|PYTHONUSERBASE|GEM_(?:HOME|PATH)|(?:PYENV|RBENV)_ROOT|(?:ASDF|MISE)_DATA_DIR|(?:VOLTA|RUSTUP)_HOME)$/i;

/**
 * The complete environment of a site's program: where its tools are, and values that depend on the commit only. So a
 * commit gives the same result on every machine.
 */
export function buildEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  source: Pick<SourceFacts, "committedAt">,
  home: string,
): Record<string, string> {
  const user = environment["HOME"] ?? home;
  const inherited = Object.entries(environment).flatMap(([name, value]) =>
    value !== undefined && INHERITED.test(name) ? [[name, value] as const] : [],
  );
  return {
    // For custom build commands. Hugo uses its setting module.proxy, and the hashes in go.sum.
    GOPROXY: "off",
    PYTHONUSERBASE: join(user, ".local"),
    PIP_CONFIG_FILE: join(user, ".config/pip/pip.conf"),
    NPM_CONFIG_USERCONFIG: join(user, ".npmrc"),
    ...Object.fromEntries(inherited),
    PATH: environment["PATH"] ?? "/usr/local/bin:/usr/bin:/bin",
    HOME: home,
    TMPDIR: home,
    CI: "true",
    LANG: "C",
    LC_ALL: "C",
    TZ: "UTC",
    SOURCE_DATE_EPOCH: String(Date.parse(source.committedAt) / 1000),
    GOFLAGS: "-mod=mod",
    GIT_CONFIG_NOSYSTEM: "1",
    GIT_CONFIG_GLOBAL: "/dev/null",
    GIT_OPTIONAL_LOCKS: "0",
  };
}

interface SiteProgram {
  readonly file: string;
  readonly args: readonly string[];
  /** The exported commit, whose path is removed from messages. */
  readonly tree: string;
  /** The whole environment. */
  readonly env: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
}

/** Milliseconds that a site's program may take. */
const PROGRAM_TIMEOUT_MS = 600_000;
const MAX_ERROR_LINES = 12;

export interface ProgramOutput {
  readonly all: string;
  readonly stdout: string;
}

/**
 * Runs the program that builds the pages.
 * @returns both streams in order, and standard output alone
 * @throws CastleError build/failed with its own words, build/timed-out, command/missing, command/interrupted
 */
export async function runSiteProgram({ file, args, tree, env, signal }: SiteProgram): Promise<ProgramOutput> {
  try {
    const done = await execa(file, args, {
      cwd: tree,
      env,
      extendEnv: false,
      stdin: "ignore",
      timeout: PROGRAM_TIMEOUT_MS,
      forceKillAfterDelay: 2_000,
      maxBuffer: 64 * 1024 * 1024,
      all: true,
      ...(signal === undefined ? {} : { cancelSignal: signal }),
    });
    return { all: done.all, stdout: done.stdout };
  } catch (error) {
    if (!(error instanceof ExecaError)) throw error;
    const name = file.split("/").at(-1) ?? file;
    if (error.code === "ENOENT") {
      throw new CastleError("command/missing", {
        message: `${file}, which builds the site, is not installed or not on PATH; nothing was pushed`,
        hint: `install ${name}, or change build in castle.lock`,
      });
    }
    if (error.isCanceled) {
      throw new CastleError("command/interrupted", {
        message: `${name} was interrupted; nothing was pushed`,
      });
    }
    const reason = extractCause(typeof error.all === "string" ? error.all : "", tree);
    throw new CastleError(error.timedOut ? "build/timed-out" : "build/failed", {
      message: `${name} ${error.timedOut ? `did not finish in ${PROGRAM_TIMEOUT_MS / 60_000} minutes` : "failed"}: ${reason}. Nothing was pushed`,
      hint: "fix the site or build in castle.lock, then commit and push; if it builds in your shell, check what it needs from there: castle builds a clean checkout with an empty HOME and few variables (docs/reference/publish.md)",
      details: { exitCode: error.exitCode, said: reason },
    });
  }
}

/**
 * The error messages of a build, with paths relative to the site. Hugo's errors begin with ERROR, its last one, like
 * those of Node.js, with "Error:". Warnings are left out, because they did not stop the build.
 */
export function extractCause(output: string, tree: string): string {
  const text = withoutCredentials(stripFolder(output, tree));
  const errors = messagesOf(text, /^(?:ERROR\b|Error:)/);
  if (errors.length > 0)
    return [...new Set(errors.flatMap((error) => error.split("\n")))].slice(0, MAX_ERROR_LINES).join("\n");
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  const withoutWarnings = lines.filter((line) => !/^WARN\b/.test(line));
  return [...new Set(withoutWarnings.length > 0 ? withoutWarnings : lines)]
    .slice(-MAX_ERROR_LINES)
    .join("\n");
}

/** First words of Hugo's lines that do not continue a message. */
const NEXT_MESSAGE =
  /^(?:(?:WARN|ERROR|INFO|DEBUG)\b|Error:|Start building|hugo v|Total in|Built in|hugo: |[\s│─┼]*$|\s*│)/;

/** Messages, each with all of its lines. @param first how the first line of one begins */
export function messagesOf(output: string, first: RegExp): readonly string[] {
  const found: string[][] = [];
  let open: string[] | undefined;
  for (const line of output.split(/\r?\n/)) {
    if (first.test(line)) {
      open = [line];
      found.push(open);
    } else if (NEXT_MESSAGE.test(line)) {
      open = undefined;
    } else {
      open?.push(line);
    }
  }
  // After a blocked download, Hugo prints all of its security settings.
  return found.map((lines) =>
    lines
      .join("\n")
      .trim()
      .replace(/; the current security configuration is:$/, ""),
  );
}

/** Makes paths relative to the site. */
export function stripFolder(text: string, tree: string): string {
  return text.replaceAll(`${tree}/`, "");
}
