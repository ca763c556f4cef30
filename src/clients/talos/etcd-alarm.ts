/** Any member lists the alarms of all. */
export interface EtcdAlarm {
  /** The id of the member that has raised it. */
  readonly member: string;
  readonly alarm: "NOSPACE" | "CORRUPT";
}

/** The alarms that a member has raised itself. */
export function alarmsRaisedBy(
  { id }: { readonly id: string },
  alarms: readonly EtcdAlarm[],
): readonly EtcdAlarm["alarm"][] {
  return alarms.flatMap(({ member, alarm }) => (member === id ? [alarm] : []));
}

/**
 * Whether a member's vote counts: it has a leader and no corrupt data. A NOSPACE alarm does not prevent voting.
 * @param own the alarms that it has raised itself
 */
export function canVote(
  { leader }: { readonly leader: string | undefined },
  own: readonly string[],
): boolean {
  return leader !== undefined && !own.includes("CORRUPT");
}
