import type { AssessedGhost } from "./ghost.ts";

/**
 * The ghost to cure next. A node that is recreated has to join, and etcd admits no new member while one that was added
 * before has not started: such members go first, and one that may still start is waited for.
 * @param ghosts all that were found, including nodes that are still joining
 * @param isCurable whether castle can and may still cure it
 */
export function nextCurable(
  ghosts: readonly AssessedGhost[],
  isCurable: (ghost: AssessedGhost) => boolean,
): AssessedGhost | undefined {
  const ready = ghosts.filter((ghost) => ghost.state.kind === "ghost" && ghost.curable && isCurable(ghost));
  const somebodyJoins = ghosts.some(({ state }) => state.kind === "joining");
  return ready.find((ghost) => !endsWithJoin(ghost)) ?? (somebodyJoins ? undefined : ready[0]);
}

/** Whether its cure ends with a node that rejoins. */
export function endsWithJoin({ cures }: Pick<AssessedGhost, "cures">): boolean {
  return cures.some(({ kind }) => kind === "wipe-etcd" || kind === "reprovision");
}
