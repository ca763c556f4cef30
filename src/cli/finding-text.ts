import type { Findings } from "../features/doctor/diagnose-sources.ts";
import { rules } from "../cluster/examination/diagnose.ts";
import type { RuleFinding } from "../manifests/read/finding.ts";
import { formatCount } from "../support/format.ts";

const MIN_GROUP_SIZE = 3;

/** The text output of `castle doctor`. */
export function formatFindings({ read, diagnoses, unknown, blindSpots }: Findings): string {
  return [
    ...formatGroups(diagnoses),
    ...unknown.map(({ disease, reason }) => `? unknown: ${reason} [${disease}]`),
    ...blindSpots.map((spot) => `· ${spot}`),
    `${read + diagnoses.length === 0 ? "Nothing was checked" : summarize(diagnoses)} (${formatCount(read, "object")} read)`,
  ].join("\n");
}

/** Findings with the same rule, severity and fix are printed together, at the position of the first. */
function formatGroups(diagnoses: readonly RuleFinding[]): readonly string[] {
  return diagnoses.flatMap((finding) => {
    const { disease, severity, object, message, evidence, fix } = finding;
    const group = diagnoses.filter(
      (one) => one.disease === disease && one.severity === severity && one.fix === fix,
    );
    const advice = fix === undefined ? [] : [`  Fix: ${fix}`];
    if (group.length < MIN_GROUP_SIZE) {
      const heading = `✗ ${severity} ${object}: ${message} [${disease}]`;
      return [heading, ...evidence.map(indent), ...advice, ...formatCommand(finding)];
    }
    if (group[0] !== finding) return [];
    const title = rules.find(({ id }) => id === disease)?.title;
    return [
      `✗ ${severity} (${group.length} findings)${title === undefined ? "" : `: ${title}`} [${disease}]`,
      ...group.flatMap(formatMember).map(indent),
      ...advice,
    ];
  });
}

/** A finding in a file needs no command to locate it, and takes one line unless it has more evidence. */
function formatMember(finding: RuleFinding): readonly string[] {
  const { object, message, evidence, command } = finding;
  const isInFile = command?.startsWith("${EDITOR") === true;
  const location = isInFile ? /^.+?:\d+(?=: )/.exec(evidence[0] ?? "")?.[0] : undefined;
  const subject = location?.startsWith(`${object}:`) === true ? "" : `${object}: `;
  return location === undefined
    ? [`${object}: ${message}`, ...evidence.map(indent), ...formatCommand(finding)]
    : [`${location}: ${subject}${message}`, ...evidence.slice(1).map(indent)];
}

function formatCommand({ command, fix }: RuleFinding): readonly string[] {
  return command === undefined || command === fix ? [] : [`  Run: ${command}`];
}

function summarize(diagnoses: readonly RuleFinding[]): string {
  if (diagnoses.length === 0) return "Nothing found";
  const critical = diagnoses.filter(({ severity }) => severity === "critical").length;
  return `${formatCount(diagnoses.length, "finding")}: ${critical} critical, ${formatCount(diagnoses.length - critical, "warning")}`;
}

/** GitHub Actions obeys a line that starts with two colons, even after spaces. */
function indent(line: string): string {
  return `    ${line.replace(/^(?=::)/, "./")}`;
}
