import type { ErrorCode } from "../../support/errors/catalogue.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isSshAddress } from "./address.ts";
import type { GitResult } from "./spawn.ts";
import { WRITE_REFUSED, writeAccessHint } from "./write-access.ts";

export interface RemoteName {
  readonly url: string;
  readonly branch: string;
}

interface KnownFailure {
  readonly code: ErrorCode;
  readonly pattern: RegExp;
  readonly description: string;
  readonly hint: (remote: RemoteName) => string;
}

const lsRemoteCommand = ({ url }: Pick<RemoteName, "url">) => `git ls-remote ${url}`;
/** The hint for refused credentials, for the cluster's GitOps repository or another one, such as a site's source. */
function credentialsHint({ url }: RemoteName): string {
  const own = url.startsWith("https://")
    ? "for the cluster's GitOps repository, run CASTLE_GIT_TOKEN=USER:TOKEN castle up once, with a read-write token; for other repositories: "
    : isSshAddress(url)
      ? "grant read and write access to your own key or to the deploy key that castle up shows, then run: "
      : "";
  return `${own}${lsRemoteCommand({ url })}`;
}

/** In this order: a refused login also says that the repository could not be read. */
const KNOWN_FAILURES: readonly KnownFailure[] = [
  {
    code: "command/missing",
    pattern: /cannot run ssh/i,
    description: "requires ssh, which is not installed or not on PATH",
    hint: () => "install the OpenSSH client, then run the command again",
  },
  {
    code: "gitops/untrusted",
    pattern: /host key verification failed|host key is known|no .* host key is known/i,
    description: "presented an unknown SSH host key",
    hint: ({ url }) => `verify the server's key: ssh-keyscan ${hostOf(url)}`,
  },
  {
    code: "gitops/untrusted",
    pattern:
      /ssl certificate|certificate verif|self.signed certificate|ssl_cacert|unable to get local issuer/i,
    description: "presented a certificate that this machine does not trust",
    hint: ({ url }) =>
      `add its root CA: for the cluster's GitOps repository, set gitops.ca in castle.yaml; for other repositories: git config --global http.${url}.sslCAInfo /path/to/ca.pem`,
  },
  {
    code: "gitops/declined",
    pattern: /repository (?:was|is|has been) archived|archived (?:project|repository)/i,
    description: "is archived and read-only",
    hint: () => "unarchive it, or change gitops.repository",
  },
  {
    code: "gitops/credentials",
    pattern: WRITE_REFUSED,
    description: "is read-only for these credentials",
    hint: ({ url }) => writeAccessHint(url),
  },
  {
    code: "gitops/credentials",
    pattern:
      /authentication failed|could not read (username|password)|terminal prompts disabled|permission denied|requested url returned error: 40[13]|access denied|invalid (username|credentials)|load key/i,
    description: "rejected the credentials",
    hint: credentialsHint,
  },
  {
    code: "gitops/not-a-repository",
    pattern:
      /repository .*not found|does not appear to be a git repository|is this a git repository|not a git repository|requested url returned error: 404|no such file or directory|repository .*does not exist/i,
    description: "is not a Git repository, or these credentials cannot access it",
    hint: lsRemoteCommand,
  },
  {
    code: "gitops/remote-invalid",
    pattern:
      /unable to find remote helper|no path specified|port number .*ended|url .*malformed|protocol .*not supported|strange hostname/i,
    description: "is not a valid Git URL",
    hint: () => "set gitops.repository to an https:// or ssh:// URL",
  },
  {
    code: "gitops/unreachable",
    pattern:
      /could not resolve|failed to connect|couldn't connect|connection (refused|timed out|reset|closed)|network is unreachable|no route to host|timed out|empty reply|recv failure|remote end hung up|unexpected disconnect|early eof|rpc failed|operation too slow|requested url returned error: 5\d\d|unable to access/i,
    description: "does not respond",
    hint: lsRemoteCommand,
  },
];

/** Lines without a cause: Git's generic advice, and the frames around a server's message. */
const NOISE =
  /^(?:remote:)?[\s=*#-]*$|^please make sure you have the correct access rights|^and the repository exists\.|^fatal: could not read from remote repository/i;
/** Lines of a server's answer that a message quotes. */
const MAX_QUOTED_LINES = 6;

/** Returns the last informative lines of Git's output, always including the one that `matched` finds. */
function quoteReason(output: string, matched: RegExp | undefined): string {
  const lines = output.split(/\r?\n/).map((line) => line.trimEnd());
  const informative = lines.filter((line) => !NOISE.test(line.trim()));
  const kept = informative.length === 0 ? lines : informative;
  const last = kept.slice(-MAX_QUOTED_LINES);
  const reason = kept.find((line) => matched?.test(line) === true);
  return (reason === undefined || last.includes(reason) ? last : [reason, ...last.slice(1)])
    .join("\n")
    .trim();
}

/** Translates Git's failure on a remote. The one place that parses Git's messages. */
export function toRemoteError(remote: RemoteName, result: GitResult): CastleError {
  const stderr = result.stderr.trim();
  const meaning = KNOWN_FAILURES.find(({ pattern }) => pattern.test(stderr));
  const last = quoteReason(stderr, meaning?.pattern);
  const name = `${remote.url} (branch ${remote.branch})`;
  const details = { remote: remote.url, branch: remote.branch, exitCode: result.exitCode };
  const toError = (code: ErrorCode, message: string, hint = lsRemoteCommand(remote)) =>
    new CastleError(code, { message, hint, details });
  if (result.late)
    return toError("gitops/unreachable", `${name} did not respond in time${last === "" ? "" : `: ${last}`}`);
  if (meaning === undefined) return toError("gitops/failed", `Git failed on ${name}: ${last || "no output"}`);
  return toError(meaning.code, `${name} ${meaning.description}: ${last}`, meaning.hint(remote));
}

/**
 * Refuses addresses that are not one repository and one branch, or that would put a password into argv and messages.
 * @throws CastleError gitops/remote-invalid
 */
export function checkRemote({ url, branch }: RemoteName): void {
  if (url === "" || url.startsWith("-") || url.includes("::") || /[\s\0]/.test(url)) {
    throw new CastleError("gitops/remote-invalid", {
      message: `"${url}" is not a Git repository URL`,
      hint: "set gitops.repository to an https:// or ssh:// URL",
    });
  }
  if (/^[a-z+]+:\/\/[^/@]*:[^/@]*@/i.test(url)) {
    throw new CastleError("gitops/remote-invalid", {
      message: `The URL of the GitOps repository at ${hostOf(url)} contains a password`,
      hint: "move the password from gitops.repository to the secret store",
    });
  }
  if (!/^(?![-/.])(?!.*(\.\.|\/\/|\/\.|@\{|\.lock(\/|$)))[^\s~^:?*[\\\p{Cc}]+(?<![/.])$/u.test(branch)) {
    throw new CastleError("gitops/remote-invalid", {
      message: `"${branch}" is not a valid branch name`,
      hint: "set gitops.branch to the branch that Flux should track, for example main",
    });
  }
}

function hostOf(url: string): string {
  const { host } = /^(?:[a-z+]+:\/\/)?(?:[^@/]*@)?(?<host>[^:/]+)/i.exec(url)?.groups ?? {};
  return host ?? url;
}

/** @param heads whole names of the branches that there are */
export function branchMissingError({ url, branch }: RemoteName, heads: readonly string[]): CastleError {
  const found = heads.map((head) => head.slice("refs/heads/".length)).toSorted();
  return new CastleError("gitops/branch-missing", {
    message: `${url} has no branch ${branch}; it has ${found.slice(0, 8).join(", ")}${found.length > 8 ? " …" : ""}`,
    hint: `set gitops.branch to one of them, or: git push ${url} HEAD:refs/heads/${branch}`,
    details: { remote: url, branch, found },
  });
}
