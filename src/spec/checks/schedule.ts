import type { Draft } from "../draft.ts";

const MACRO = /^@(?:hourly|daily|midnight|weekly|monthly|yearly|annually)$/;
const FIELDS = [
  { title: "minute", least: 0, most: 59, names: "" },
  { title: "hour", least: 0, most: 23, names: "" },
  { title: "day of the month", least: 1, most: 31, names: "" },
  { title: "month", least: 1, most: 12, names: "jan feb mar apr may jun jul aug sep oct nov dec" },
  { title: "day of the week", least: 0, most: 6, names: "sun mon tue wed thu fri sat" },
] as const;

/** The schedule is one that a CronJob accepts, and the cluster can reach the place. */
export function checkSchedule(draft: Draft): void {
  const path = ["backup", "schedule"];
  const schedule = draft.text(path);
  if (schedule === undefined) return;
  const expected = findExpectation(schedule);
  if (expected !== undefined) {
    draft.problem(path, {
      message: `backup.schedule is ${JSON.stringify(schedule)}, expected ${expected}`,
      hint: '"0 3 * * *" is every day at 03:00 UTC',
    });
  } else if (!/^(?:s3|sftp):\/\//.test(draft.text(["backup", "to"], "") ?? "s3://")) {
    draft.problem(path, {
      message:
        "backup.schedule needs S3 or SFTP, because the cluster cannot write to a folder on this computer",
      hint: "set backup.to to s3://BUCKET/PREFIX, or for a NAS to sftp://USER@HOST/PATH",
      part: "key",
    });
  }
}

function findExpectation(schedule: string): string | undefined {
  if (MACRO.test(schedule)) return undefined;
  const values = schedule.trim().toLowerCase().split(/\s+/);
  if (values.length !== FIELDS.length) return `five fields: ${FIELDS.map(({ title }) => title).join(", ")}`;
  const wrong = FIELDS.find((field, index) =>
    values[index]?.split(",").some((item) => !isValid(item, field)),
  );
  return wrong && `the ${wrong.title} from ${wrong.least} to ${wrong.most}`;
}

function isValid(item: string, { least, most, names }: (typeof FIELDS)[number]): boolean {
  const match = /^(?:[*?]|(\w+)(?:-(\w+))?)(?:\/[1-9]\d*)?$/.exec(item);
  if (match === null) return false;
  const parse = (word: string) =>
    /^\d+$/.test(word) ? Number(word) : least + names.split(" ").indexOf(word);
  const [, from = String(least), to = from] = match;
  return least <= parse(from) && parse(from) <= parse(to) && parse(to) <= most;
}
