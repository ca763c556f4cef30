/** The start of the names of the resource pools that are the cluster's lock. */
export function lockPoolPrefix(castle: string): string {
  return `castle-${castle}-lock-`;
}

/** The resource pool whose comment has the last rotation. */
export function notePoolName(castle: string): string {
  return `castle-${castle}-secrets`;
}
