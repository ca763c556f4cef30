import { type EtcdHistory, type KeyState, type Keys, REGISTRY } from "./history.ts";

/** The difference between two cluster states, as sorted etcd keys. */
export interface Difference {
  /** Keys that both have with the same value. */
  readonly same: number;
  readonly missing: readonly string[];
  readonly changed: readonly string[];
  readonly added: readonly string[];
}

/**
 * Compares every object in a backup with its restored copy, byte by byte. The restored cluster keeps writing, so the
 * comparison uses the backup's revision, which etcd retains until the API server compacts it five minutes after
 * starting.
 */
export function compareRestored(backup: EtcdHistory, restored: EtcdHistory): Difference {
  return compareKeys(backup.keysAt(), restored.keysAt(backup.revision));
}

/** What happened between two states. */
export function compareKeys(before: Keys, after: Keys): Difference {
  const missing: string[] = [];
  const changed: string[] = [];
  let same = 0;
  for (const [key, state] of before) {
    if (!key.startsWith(REGISTRY)) continue;
    const other = after.get(key);
    if (other === undefined) missing.push(key);
    else if (isSame(state, other)) same += 1;
    else changed.push(key);
  }
  const added = [...after.keys()].filter((key) => key.startsWith(REGISTRY) && !before.has(key));
  return { same, missing: missing.toSorted(), changed: changed.toSorted(), added: added.toSorted() };
}

function isSame(one: KeyState, other: KeyState): boolean {
  return one.created === other.created && one.value.equals(other.value);
}
