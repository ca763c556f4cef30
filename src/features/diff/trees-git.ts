import { CastleError } from "../../support/errors/castle-error.ts";
import { spawnGit } from "../../clients/git/spawn.ts";
import { quoteMessage } from "../../support/quote.ts";

export interface Checkout {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
  /** The names of the configured filters, none of which may run. */
  readonly filters?: readonly string[];
}

interface GitCall {
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Exit codes that mean "not found". */
  readonly accept?: readonly number[];
}

const TIMEOUT_MS = 120_000;
const READ_ONLY = {
  GIT_OPTIONAL_LOCKS: "0",
  GIT_NO_LAZY_FETCH: "1",
  // Older versions of Git ignore the previous variable.
  GIT_ALLOW_PROTOCOL: "",
  GIT_EMPTY_VALUE: "",
};

/** Finds the root of the working tree. @throws CastleError diff/no-repository */
export async function openCheckout({ cwd, env, signal }: Checkout): Promise<Checkout> {
  const [root, keys] = await Promise.all([
    readGit({ cwd, env, signal }, ["rev-parse", "--show-toplevel"]),
    listGit({ cwd, env, signal }, ["config", "-z", "--name-only", "--list"]),
  ]);
  const filters = keys.flatMap((key) => /^filter\.(.*)\.(?:clean|process|required)$/s.exec(key)?.[1] ?? []);
  return { cwd: root, env, signal, filters: [...new Set(filters)] };
}

/**
 * Runs Git without the network, and without the programs that its configuration names. Unlike the class `Git`, it
 * keeps GIT_CONFIG_*, with which CI marks a checkout as a safe.directory.
 */
export async function runGit(
  { cwd, env, signal, filters = [] }: Checkout,
  args: readonly string[],
  call: GitCall = {},
): Promise<Buffer> {
  // Unlike -c, this option accepts any name.
  const options = filters.flatMap((name) =>
    ["clean", "process", "required"].map((key) => `--config-env=filter.${name}.${key}=GIT_EMPTY_VALUE`),
  );
  // A hook inherits variables that point to another index, or are relative to another folder.
  const inherited = Object.entries(env).filter(
    ([name]) => !/^GIT_(?!CONFIG_|CEILING_|DISCOVERY_)/.test(name),
  );
  const result = await spawnGit([...options, ...args], {
    settings: ["core.safecrlf=false", "core.splitIndex=false"],
    cwd,
    env: { ...Object.fromEntries(inherited), ...READ_ONLY, ...call.env },
    input: call.input,
    timeout: TIMEOUT_MS,
    signal,
  }).finally(() => signal.throwIfAborted());
  if (result.late)
    throw new CastleError("command/timed-out", {
      message: `git ${args[0]} took over ${TIMEOUT_MS / 1000} s`,
    });
  if ([0, ...(call.accept ?? [])].includes(result.exitCode ?? -1)) return result.stdout;
  const output = quoteMessage(result.stderr);
  if (/promisor remote|lazy fetching/.test(output)) throw createPartialCloneError();
  if (!/not a git repository|must be run in a work tree/.test(output))
    throw new CastleError("command/failed", { message: `git ${args[0]} failed: ${output}` });
  throw new CastleError("diff/no-repository", {
    message: `${cwd} is not in a Git working tree`,
    hint: "run the command in a clone of your Flux or Argo CD repository",
  });
}

export async function readGit(...call: Parameters<typeof runGit>): Promise<string> {
  return (await runGit(...call)).toString().replace(/\n$/, "");
}

/** For output whose items end with NUL. */
export async function listGit(...call: Parameters<typeof runGit>): Promise<readonly string[]> {
  return (await runGit(...call)).toString().split("\0").slice(0, -1);
}

export function createPartialCloneError(): CastleError {
  return new CastleError("diff/incomplete-clone", {
    message: "This clone lacks the content of some files, as after git clone --filter",
    hint: "git fetch --refetch --no-filter",
  });
}
