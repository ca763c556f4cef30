import { quoteMessage } from "../../support/quote.ts";
import type { DataChange, DiffReport, Problem, Unrendered } from "./documents.ts";

export const TRAILER = "Castle-Accept";

/** Present on each entry that fails the command unless it is accepted. */
interface Acceptance {
  /** The value of --accept or the trailer that accepts this result for this object. */
  readonly accept?: string;
  readonly isAccepted?: boolean;
}

/** Reads the trailers on any line of commit messages, because squashing moves and indents them. */
export function readTrailers(messages: string): readonly string[] {
  const lines = messages.matchAll(new RegExp(`^[ \t]*${TRAILER}:(.*)`, "gim"));
  return [...lines].map(([, value = ""]) => value.trim());
}

export interface AcknowledgedReport<Data extends DataChange>
  extends Omit<DiffReport, "data" | "problems" | "unrendered"> {
  readonly data: readonly (Data & Acceptance)[];
  readonly problems: readonly (Problem & Acceptance)[];
  readonly unrendered: readonly (Unrendered & Acceptance)[];
  /** The values that match no entry. */
  readonly unmatched: readonly string[];
}

/**
 * Marks the entries that the owner intends. The suggested value names the result, so that accepting a refused edit of
 * a claim does not accept its deletion by a later commit.
 * @param values each is [RESULT] KIND [NAMESPACE/]NAME [in CLUSTER]
 */
export function acknowledge<Data extends DataChange>(
  report: Omit<DiffReport, "data"> & { readonly data: readonly Data[] },
  values: readonly string[],
): AcknowledgedReport<Data> {
  const given = new Map(values.map((value) => [normalize(value), value]));
  const unmatched = new Map(given);
  const judge = (
    result: string,
    { object, cluster }: { object: string; cluster?: string | undefined },
  ): Acceptance => {
    const located = cluster === undefined ? object : `${object} in ${cluster}`;
    const forms = [object, located].flatMap((form) => [form, `${result} ${form}`]).map(normalize);
    for (const form of forms) unmatched.delete(form);
    return { accept: `${result} ${located}`, isAccepted: forms.some((form) => given.has(form)) };
  };
  return {
    ...report,
    data: report.data.map((one) => ({ ...one, ...(one.fate !== "kept" && judge(one.fate, one)) })),
    problems: report.problems.map((one) => ({ ...one, ...judge(one.rule, one) })),
    unrendered: report.unrendered.map((one) => ({ ...one, ...(one.isAffected && judge("unrendered", one)) })),
    unmatched: [...unmatched.values()],
  };
}

/** Compares values as they are printed. A slash can replace a space, which saves quotes in a shell. */
function normalize(value: string): string {
  return quoteMessage(value).toLowerCase().replaceAll(" ", "/");
}
