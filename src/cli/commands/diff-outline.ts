import { TRAILER } from "../../features/diff/acknowledge.ts";
import { formatCount } from "../../support/format.ts";
import { describeProtection } from "../../cluster/volumes/claim-text.ts";
import type { DocumentData } from "../documents.ts";

export type Diff = DocumentData<"RepositoryDiff">;
type Data = Diff["data"][number];
type Subject = Pick<Data, "object" | "place" | "cluster" | "accept" | "isAccepted">;

/** All of its text may come from the repository. */
export interface Entry {
  readonly mark: "✗" | "?" | "!" | "✓" | "·";
  readonly subject: string;
  readonly text: string;
  readonly details?: readonly string[];
  readonly steps?: readonly string[];
  /** The line of a commit message that accepts it. */
  readonly trailer?: string | undefined;
  /** Not for publication. */
  readonly log?: string | undefined;
}

export interface Section {
  readonly title: string;
  readonly entries: readonly Entry[];
  /** Markdown shows only its title at first. */
  readonly isMinor?: boolean;
}

/** What text and Markdown have in common. */
export interface Outline {
  readonly scope: string;
  readonly sections: readonly Section[];
  /** Contains no text from the repository. */
  readonly verdict: string;
  readonly fails: boolean;
}

export const STEPS_LABEL = "Safe order:";
export const TRAILER_LABEL = "To accept this, add this line to a commit message:";
const MAX_FIELDS = 6;
const LABEL = /^(?:spec\..*\.)?metadata\.labels\./;

export function buildOutline(diff: Diff, now: Date): Outline {
  const listData = (isKept: boolean) =>
    diff.data
      .filter(({ fate }) => (fate === "kept") === isKept)
      .map((one, at, all) => describeData(one, all[at - 1], now));
  const listUnrendered = (isAffected: boolean) =>
    diff.unrendered.filter((one) => one.isAffected === isAffected);
  const sections: readonly Section[] = [
    { title: "Data that is deleted or left behind", entries: listData(false) },
    {
      title: "Changes that will not work",
      entries: diff.problems.map((one) => describeAlarm(one, one.message, [`Fix: ${one.fix}`])),
    },
    ...outlineRehearsal(diff),
    { title: "Restarts", entries: diff.restarts.map((one) => describe(one, one.reason)) },
    {
      title: "Images",
      entries: diff.images.map((one) => describe(one, `${describeImage(one)} (container ${one.container})`)),
    },
    { title: "Data that is kept", entries: listData(true) },
    {
      title: "Changed objects",
      isMinor: true,
      entries: describeObjects(diff.objects),
    },
    {
      title: "New findings of the doctor",
      entries: diff.findings.map((one) => ({
        ...describeAlarm(one, one.message, one.fix === undefined ? [] : [`Fix: ${one.fix}`]),
        mark: "!",
      })),
    },
    {
      title: "Not rendered, so the result is unknown",
      entries: listUnrendered(true).map((one) => describeAlarm(one, one.reason, [], "?")),
    },
    {
      title: "Not checked",
      isMinor: true,
      entries: listUnrendered(false).map((one) => describe(one, one.reason)),
    },
    {
      title: "Accepted, but not in this report",
      entries: diff.unmatched.map((subject) => ({ mark: "!", subject, text: "matches nothing" })),
    },
  ];
  const { base, changedFiles, earlier = [] } = diff;
  const subject =
    base.tip === undefined
      ? `the working tree with ${base.name} at the merge base ${base.commit.slice(0, 8)}`
      : `the result of the merge with ${base.name} at ${base.tip.slice(0, 8)}`;
  const older = earlier.map(
    ({ object, commit }) =>
      ` The cluster runs ${object} from ${commit.slice(0, 8)}, the last commit in which it builds.`,
  );
  return {
    scope: `Compared ${subject}: ${formatCount(changedFiles, "file")} changed.${older.join("")}`,
    sections: sections.filter(({ entries }) => entries.length > 0),
    ...judge(diff),
  };
}

function describe({ object, cluster }: Subject, text: string): Entry {
  return { mark: "·", subject: cluster === undefined ? object : `${object} in ${cluster}`, text };
}

function describeAlarm(
  one: Subject,
  text: string,
  details: readonly string[],
  mark: Entry["mark"] = "✗",
): Entry {
  return {
    ...describe(one, one.isAccepted ? `${text} (accepted)` : text),
    details: one.place ? [`File: ${one.place}`, ...details] : details,
    ...(one.isAccepted === false && { mark, trailer: `${TRAILER}: ${one.accept}` }),
  };
}

function describeData(one: Data, previous: Data | undefined, now: Date): Entry {
  const steps = one.isAccepted ? [] : one.steps;
  const isRepeated =
    steps.length > 0 && previous?.isAccepted === false && previous.steps.join() === steps.join();
  const details = [
    `Why: ${one.reason}`,
    ...one.volumes.map((volume) => describeVolume(volume, now)),
    ...(isRepeated ? [`${STEPS_LABEL} the same as above`] : []),
  ];
  return { ...describeAlarm(one, one.fate.replace("-", " "), details), steps: isRepeated ? [] : steps };
}

function describeVolume(volume: Data["volumes"][number], now: Date): string {
  const { claim, backup, reclaimPolicy } = volume;
  return [
    `Backup of ${claim}: ${describeProtection(volume, now)}`,
    ...(backup === undefined ? [] : [`the newest is ${backup.name}`]),
    ...(reclaimPolicy === undefined ? [] : [`reclaim policy ${reclaimPolicy}`]),
  ].join("; ");
}

function describeImage({ from, to }: Diff["images"][number]): string {
  const text = from === null ? `adds ${to}` : to === null ? `removes ${from}` : `${from} → ${to}`;
  return text.replaceAll(/(@sha256:[\da-f]{12})[\da-f]{52}/g, "$1…");
}

/** The objects in which a chart changes only labels share one entry. */
function describeObjects(objects: Diff["objects"]): readonly Entry[] {
  const relabeled = objects.filter(
    ({ change, owner, fields }) =>
      change === "changed" &&
      fields.every((field) => LABEL.test(field)) &&
      (owner.startsWith("HelmRelease ") || fields.some((field) => /(?:chart|version)$/.test(field))),
  );
  const merged = new Set(relabeled.length > 1 ? relabeled : []);
  const entries = objects.filter((one) => !merged.has(one)).map((one) => describe(one, describeChange(one)));
  if (merged.size === 0) return entries;
  const labels = new Set(relabeled.flatMap(({ fields }) => fields.map((field) => field.replace(LABEL, ""))));
  return [
    ...entries,
    { mark: "·", subject: `${merged.size} objects`, text: `changed only labels: ${[...labels].join(", ")}` },
  ];
}

function describeChange({ change, owner, fields, moreFields = 0 }: Diff["objects"][number]): string {
  const more = fields.length > MAX_FIELDS ? [`and ${fields.length + moreFields - MAX_FIELDS} more`] : [];
  const list = [...fields.slice(0, MAX_FIELDS), ...more].join(", ");
  if (change === "changed") return `changed ${list}`.trim();
  return `${change} ${change === "removed" ? "from" : "to"} ${owner}${list && `; changed ${list}`}`;
}

function outlineRehearsal({ rehearsal }: Diff): readonly Section[] {
  if (rehearsal === undefined) return [];
  if ("skipped" in rehearsal)
    return [{ title: "Rehearsal", entries: [{ mark: "·", subject: "Skipped", text: rehearsal.skipped }] }];
  const { backup, namespaces, change, revert, untested, passed } = rehearsal;
  const list = (mark: Entry["mark"], notes: typeof passed, prefix = "") =>
    notes.map(({ object, message, log }) => ({ mark, subject: object, text: prefix + message, log }));
  const text = `taken at ${backup.taken}; namespaces: ${namespaces.join(", ") || "none"}`;
  return [
    {
      title: "Rehearsal",
      entries: [
        { mark: "·", subject: `Backup ${backup.name}`, text },
        ...list("✗", change.failures),
        ...list("?", untested, "not tested: "),
        ...list("✓", passed),
      ],
    },
    { title: "Failures after a revert", entries: list("✗", revert.failures) },
  ];
}

const REHEARSALS = {
  passed: "The rehearsal passed.",
  failed: "The rehearsal failed.",
  untested: "The rehearsal could not test all of the change.",
};
const REVERTS = {
  passed: "A revert works.",
  failed: "Warning: A revert does not work.",
  untested: "A revert could not be fully tested.",
};

function judge(diff: Diff): Pick<Outline, "verdict" | "fails"> {
  const countAlarms = (isAccepted: boolean) => {
    const count = (entries: readonly Subject[], noun: string, rest = "") => {
      const { length } = entries.filter((one) => one.isAccepted === isAccepted);
      return length === 0 ? [] : [formatCount(length, noun) + rest];
    };
    return [
      ...count(diff.data, "object", " with data at risk"),
      ...count(diff.problems, "problem"),
      ...count(diff.unrendered, "change", " that could not be rendered"),
    ].join(", ");
  };
  const [open, accepted] = [countAlarms(false), countAlarms(true)];
  const tried = diff.rehearsal !== undefined && "change" in diff.rehearsal ? diff.rehearsal : undefined;
  const fails = open !== "" || (tried?.change.outcome ?? "passed") !== "passed";
  const sentences = [
    open && `Found ${open}.`,
    accepted && `Accepted ${accepted}.`,
    diff.hasOwners === false
      ? "Found no Flux or Argo CD objects, so it is unknown what a cluster applies or deletes."
      : !fails && accepted === "" && summarize(diff),
    tried && `${REHEARSALS[tried.change.outcome]} ${REVERTS[tried.revert.outcome]}`,
  ];
  return { verdict: sentences.filter(Boolean).join(" "), fails };
}

function summarize({ changedFiles, objects, restarts, findings, unrendered }: Diff): string {
  if (changedFiles + unrendered.length === 0)
    return "Nothing to compare. To check the last commit, specify HEAD~1 as the base.";
  const counts = [
    formatCount(objects.length, "changed object"),
    formatCount(restarts.length, "restart"),
    ...(findings.length === 0 ? [] : [`${formatCount(findings.length, "new finding")} of the doctor`]),
  ];
  if (unrendered.length > 0)
    return `Found ${counts.join(", ")}. The effect of ${formatCount(unrendered.length, "part")} that castle has not checked is unknown.`;
  return `Found no data loss${findings.length === 0 ? " or blocking problem" : ""}: ${counts.join(", ")}.`;
}
