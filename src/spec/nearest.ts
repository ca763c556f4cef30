/** The known word that was most likely meant, or undefined when none is near. */
export function nearest(
  word: string,
  known: readonly string[],
  allowance = Math.max(1, Math.floor(word.length / 3)),
): string | undefined {
  const wanted = word.toLowerCase();
  let best: { readonly candidate: string; readonly distance: number } | undefined;
  for (const candidate of known) {
    const distance = editDistance(wanted, candidate.toLowerCase());
    const near = distance <= allowance || (wanted.length >= 3 && candidate.toLowerCase().startsWith(wanted));
    if (near && (best === undefined || distance < best.distance)) best = { candidate, distance };
  }
  return best?.candidate;
}

/** Equal except for case, or for one edit in a word of at least four letters: "Isuser" for "Issuer", not "Pod" for "Pad". */
export function isTypo(one: string, other: string): boolean {
  const allowance = one.length < 4 ? 0 : 1;
  if (Math.abs(one.length - other.length) > allowance) return false;
  return editDistance(one.toLowerCase(), other.toLowerCase()) <= allowance;
}

/** Insertions, deletions, substitutions and swaps of adjacent letters, one each. */
function editDistance(from: string, to: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let row = 1; row <= from.length; row++) {
    const current = [row];
    for (let column = 1; column <= to.length; column++) {
      const same = from[row - 1] === to[column - 1];
      let cost = Math.min(
        (last[column] ?? 0) + 1,
        (current[column - 1] ?? 0) + 1,
        (last[column - 1] ?? 0) + (same ? 0 : 1),
      );
      if (row > 1 && column > 1 && from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1]) {
        cost = Math.min(cost, (beforeLast[column - 2] ?? 0) + 1);
      }
      current.push(cost);
    }
    beforeLast = last;
    last = current;
  }
  return last[to.length] ?? 0;
}
