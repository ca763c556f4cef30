import { CastleError } from "../../support/errors/castle-error.ts";
import { checkRemote, type RemoteName, toRemoteError } from "./failure.ts";
import { Git, type GitOptions, CASTLE_AUTHOR, authorEnvironment } from "./git.ts";
import { parsePushResult } from "./push-result.ts";

export interface NamedRefOptions extends GitOptions {
  readonly url: string;
  /** refs/castle/NAME/…, which is not a branch, so that it triggers neither Flux nor a pipeline. */
  readonly ref: string;
}

export interface RefContent {
  readonly commit: string;
  /** The message of a commit without files. */
  readonly text: string;
}

/** With the milliseconds that the server has to answer. */
const REMOTE_CALL = { remote: true, timeout: 15_000 };
/** A short text under one ref of a repository, changed by compare-and-swap alone. */
export class NamedRef {
  readonly #options: NamedRefOptions;
  readonly #remote: RemoteName;
  readonly #git: Git;

  private constructor(options: NamedRefOptions) {
    this.#options = options;
    this.#remote = { url: options.url, branch: options.ref };
    this.#git = new Git(options);
  }

  /** Makes no connection yet. @throws CastleError gitops/remote-invalid, gitops/failed, command/missing */
  static async open(options: NamedRefOptions): Promise<NamedRef> {
    checkRemote({ url: options.url, branch: options.ref });
    const named = new NamedRef(options);
    await named.#git.prepare();
    return named;
  }

  /** Undefined: the ref is not there. @throws CastleError gitops/… */
  async read(): Promise<RefContent | undefined> {
    const { url, ref } = this.#options;
    const found = await this.#git.remote(this.#remote, ["ls-remote", "--", url, ref], REMOTE_CALL);
    if (found === "") return undefined;
    const flags = ["--quiet", "--no-tags", "--no-write-fetch-head", "--depth=1"];
    const fetched = await this.#git.call(["fetch", ...flags, "--", url, `+${ref}:${ref}`], REMOTE_CALL);
    if (/couldn't find remote ref/i.test(fetched.stderr)) return undefined;
    if (fetched.exitCode !== 0) throw toRemoteError(this.#remote, fetched);
    const text = await this.#git.text(["log", "-1", "--format=%H%n%B", ref]);
    return { commit: text.slice(0, text.indexOf("\n")), text: text.slice(text.indexOf("\n") + 1).trim() };
  }

  /**
   * Puts the text there if the ref still is at `expected`; undefined: if there is none.
   * @returns the commit that holds it; undefined: another client was faster
   * @throws CastleError gitops/…
   */
  async write(text: string, expected: string | undefined): Promise<string | undefined> {
    const tree = await this.#git.text(["mktree"], { input: "" });
    const commit = await this.#git.text(["commit-tree", tree, "-F", "-"], {
      input: text,
      env: authorEnvironment(CASTLE_AUTHOR),
    });
    return (await this.#push(`${commit}:${this.#options.ref}`, expected)) ? commit : undefined;
  }

  /** @returns false: another client has changed it */
  async remove(expected: string): Promise<boolean> {
    return this.#push(`:${this.#options.ref}`, expected);
  }

  async #push(refspec: string, expected: string | undefined): Promise<boolean> {
    const { url, ref } = this.#options;
    const lease = `--force-with-lease=${ref}:${expected ?? ""}`;
    const result = await this.#git.call(
      ["push", "--porcelain", "--no-verify", lease, "--", url, refspec],
      REMOTE_CALL,
    );
    const answer = parsePushResult(this.#remote, result);
    if (answer.kind === "declined") {
      throw new CastleError("gitops/declined", {
        message: `${url} rejected ${ref}: ${answer.reason.message}`,
        hint: "allow castle's Git user to push refs/castle/*",
        cause: answer.reason,
      });
    }
    return answer.kind === "accepted";
  }
}
