import { mkdir } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type GitCredentials, withCredentials } from "./credentials.ts";
import { type RemoteName, toRemoteError } from "./failure.ts";
import { type GitResult, spawnGit } from "./spawn.ts";

export interface GitOptions {
  /** The repository's GIT_DIR. `prepare` creates a bare one. */
  readonly folder: string;
  /** The base of relative paths and addresses; castle's working directory by default. */
  readonly cwd?: string | undefined;
  /** The caller's environment: PATH, HOME, proxies. Variables that redirect Git, such as GIT_DIR, are dropped. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The user's Git has checked out the work tree, so the user's `core.autocrlf` decides which files have changed. */
  readonly isUserCheckout?: boolean;
  readonly credentials?: GitCredentials | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface GitCall {
  readonly input?: string | Uint8Array;
  readonly env?: Readonly<Record<string, string>>;
  /** Milliseconds; 30 000 by default. */
  readonly timeout?: number;
  /** Whether the call talks to the remote, and so needs the credentials. */
  readonly remote?: boolean;
}

/** Milliseconds. */
const DEFAULT_TIMEOUT_MS = 30_000;

/** Overrides the user's settings that would change what castle writes. Certificate authorities and proxies still apply. */
const SETTINGS = [
  "core.askPass=",
  "core.quotePath=false",
  "gc.auto=0",
  "i18n.commitEncoding=utf-8",
  "maintenance.auto=false",
  "protocol.version=2",
  "push.followTags=false",
  "push.gpgSign=false",
  "push.recurseSubmodules=no",
  "transfer.fsckObjects=false",
  // A connection that carries less than a byte a second for 20 s is dead.
  "http.lowSpeedLimit=1",
  "http.lowSpeedTime=20",
];

/** Git's command line on one repository: no prompts, no user's hooks, every call with a deadline. */
export class Git {
  readonly #options: GitOptions;

  constructor(options: GitOptions) {
    this.#options = options;
  }

  /** Makes the repository, or leaves the one that is there. @throws CastleError gitops/failed, command/missing */
  async prepare(): Promise<void> {
    await mkdir(this.#options.folder, { recursive: true, mode: 0o700 });
    await this.text(["init", "--quiet", "--bare", "--template="]);
  }

  /**
   * Runs Git and returns its output, whatever its exit code.
   * @throws CastleError command/missing, command/interrupted
   */
  async call(args: readonly string[], call: GitCall = {}): Promise<GitResult> {
    const { credentials, folder, cwd, environment, isUserCheckout = false, signal } = this.#options;
    const { input, remote = false, timeout = DEFAULT_TIMEOUT_MS } = call;
    return withCredentials(remote ? credentials : undefined, folder, ({ env, settings }) =>
      spawnGit(args, {
        settings: [...SETTINGS, ...(isUserCheckout ? [] : ["core.autocrlf=false"]), ...settings],
        env: { ...cleanEnvironment(environment), ...call.env, ...env, GIT_DIR: folder },
        cwd,
        input,
        timeout,
        signal,
      }),
    );
  }

  /** For calls that need no network. @throws CastleError gitops/failed, command/missing, command/interrupted */
  async bytes(args: readonly string[], call: GitCall = {}): Promise<Buffer> {
    const result = await this.call(args, call);
    if (result.exitCode === 0) return result.stdout;
    throw new CastleError("gitops/failed", {
      message: `git ${args[0]} failed in ${this.#options.folder}: ${result.stderr.trim() || "no output"}`,
      hint: `the folder is only a copy: remove it and run the command again`,
      details: { exitCode: result.exitCode },
    });
  }

  /** For calls to the remote. @throws CastleError gitops/…, command/missing, command/interrupted */
  async remote(remote: RemoteName, args: readonly string[], call: GitCall = {}): Promise<string> {
    const result = await this.call(args, { ...call, remote: true });
    if (result.exitCode !== 0) throw toRemoteError(remote, result);
    return result.stdout.toString("utf8");
  }

  /** As `bytes`, without the last line feed. */
  async text(args: readonly string[], call: GitCall = {}): Promise<string> {
    return (await this.bytes(args, call)).toString("utf8").replace(/\n$/, "");
  }
}

function cleanEnvironment(environment: GitOptions["environment"]): Record<string, string> {
  const kept = Object.entries(environment).filter(
    (entry): entry is [string, string] => entry[1] !== undefined && !steersGit(entry[0]),
  );
  return {
    ...Object.fromEntries(kept),
    GIT_TERMINAL_PROMPT: "0",
    GIT_LITERAL_PATHSPECS: "1",
    // ssh must fail instead of asking for a passphrase. It has no terminal, so it would open a dialog.
    SSH_ASKPASS_REQUIRE: "never",
  };
}

/** How the user's Git reaches a server by ssh. */
const SSH_SETTINGS: ReadonlySet<string> = new Set(["GIT_SSH", "GIT_SSH_COMMAND", "GIT_SSH_VARIANT"]);

function steersGit(name: string): boolean {
  if (SSH_SETTINGS.has(name)) return false;
  return name.startsWith("GIT_") || name === "SSH_ASKPASS" || name === "LANGUAGE" || name.startsWith("LC_");
}

/** The author of a commit. */
export interface Author {
  readonly name: string;
  readonly email: string;
}

/** castle itself, by default. */
export const CASTLE_AUTHOR: Author = { name: "castle", email: "castle@localhost" };

/** Git's environment for that author, whatever this machine's own settings are. */
export function authorEnvironment({ name, email }: Author): Readonly<Record<string, string>> {
  return {
    GIT_AUTHOR_NAME: name,
    GIT_AUTHOR_EMAIL: email,
    GIT_COMMITTER_NAME: name,
    GIT_COMMITTER_EMAIL: email,
  };
}
