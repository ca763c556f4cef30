import { memoize } from "../../support/memoize.ts";
import { type FluxObject, revisionCommit } from "./model.ts";

export interface History {
  fetchTip(): Promise<unknown>;
  isAncestor(ancestor: string, descendant: string): Promise<boolean>;
}

/** Recognizes the revisions that contain a commit. Flux may skip the commit itself if another one follows it. */
export class CommitTracker {
  readonly #history: History;
  readonly #commit: string;
  readonly #assertKept: ((later: string) => Promise<void>) | undefined;
  /** Each revision is checked many times. */
  readonly #known = new Map<string, Promise<boolean>>();

  /** @param assertKept throws if a later commit has undone this one */
  constructor(history: History, commit: string, assertKept?: (later: string) => Promise<void>) {
    this.#history = history;
    this.#commit = commit;
    this.#assertKept = assertKept;
    this.#known.set(commit, Promise.resolve(true));
  }

  /** A handled request does not say which revision was fetched. */
  isFetchedBy(source: FluxObject): Promise<boolean> {
    return this.#isIn(source.status.artifact?.revision);
  }

  /** How far a Kustomization is with the commit. */
  async findStage({ status }: FluxObject): Promise<"behind" | "attempted" | "applied"> {
    if (await this.#isIn(status.lastAppliedRevision)) return "applied";
    return (await this.#isIn(status.lastAttemptedRevision)) ? "attempted" : "behind";
  }

  #isIn(revision: string | undefined): Promise<boolean> {
    const other = revisionCommit(revision);
    if (other === undefined) return Promise.resolve(false);
    return memoize(this.#known, other, () => this.#compare(other));
  }

  async #compare(other: string): Promise<boolean> {
    await this.#history.fetchTip();
    if (await this.#history.isAncestor(this.#commit, other)) {
      await this.#assertKept?.(other);
      return true;
    }
    // Unless it is older, it is from a branch that was rewritten, or the next fetch brings it.
    if (!(await this.#history.isAncestor(other, this.#commit))) this.#known.delete(other);
    return false;
  }
}
