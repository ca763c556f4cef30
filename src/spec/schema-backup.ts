import { z } from "zod";
import { monitorSetting } from "./schema-alerts.ts";
import { section, text, wholeNumber, yesOrNo } from "./schema-parts.ts";

const placeExpected = "a folder, s3://BUCKET/PREFIX, or sftp://USER@HOST/PATH";

export const SFTP_ADDRESS =
  /^sftp:\/\/(?<user>[\w.-]+)@(?<host>[\w.-]+|\[[\da-fA-F:]+\])(?::(?<port>[1-9]\d{0,4}))?(?<path>\/.*)?$/;

const CLAIM = String.raw`\*|(?:class:|[a-z\d*-]{1,63}/)[a-z\d*.-]{1,253}`;
const claimExpected =
  'NAMESPACE/CLAIM, a pattern such as "media/*", or class:NAME, in lowercase and without spaces';

function entries(pattern: string, expected: string) {
  return z
    .array(text(new RegExp(`^(?:${pattern})$`), expected), { error: 'a list, such as ["*/*"]' })
    .max(1_000, { error: "at most 1000 entries" });
}

const settings = section({
  to: text(/^(?:s3:\/\/[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](?:\/\S*)?|(?!s3:)\S.*)$/, placeExpected).describe(
    "Where castle backup writes its files: a folder, relative to castle.yaml or starting with `~/`, s3://BUCKET/PREFIX, or sftp://USER@HOST/PATH. Default: `~/.local/share/castle/backups/NAME`.",
  ),
  schedule: text(/\S/, 'a cron schedule in quotes, such as "0 3 * * *"').describe(
    'When the cluster backs itself up, as a cron schedule in UTC such as `"0 3 * * *"`; needs S3 or SFTP. Default: never.',
  ),
  keep: wholeNumber(1, 10_000, "the number of backups to keep").describe(
    "The number of newest backups to keep. Without any `keep…` key, all are kept.",
  ),
  keepDays: wholeNumber(1, 3_650, "the number of days to keep a backup").describe(
    "Backups up to this many days old are kept.",
  ),
  keepDaily: wholeNumber(0, 3_650, "the number of daily backups to keep").describe(
    "The last backup of each of this many days is kept.",
  ),
  keepWeekly: wholeNumber(0, 1_000, "the number of weekly backups to keep").describe(
    "The last backup of each of this many weeks is kept.",
  ),
  keepMonthly: wholeNumber(0, 1_000, "the number of monthly backups to keep").describe(
    "The last backup of each of this many months is kept. Default: each claim's monthly snapshots of the last year.",
  ),
  maxAgeHours: wholeNumber(1, 8_760, "the number of hours after which a backup is overdue").describe(
    "castle health reports a finding if the newest backup is older. Default: 26.",
  ),
  ping: monitorSetting("BACKUP_PING", "BACKUP_PING_TOKEN").describe(
    "The URL of an outside monitor, which is called after each complete backup. Use a placeholder to keep it in the secret store. Default: none.",
  ),
  metrics: yesOrNo.describe(
    "Gives your own Prometheus the metrics and alerting rules of scheduled backups. Default: false.",
  ),
  volumes: section({
    include: entries(CLAIM, claimExpected).describe(
      'Claims to back up: `NAMESPACE/CLAIM`, a pattern, or `class:NAME`. `"*/*"` selects all but file shares. Default: `["*/*"]`.',
    ),
    exclude: entries(`${CLAIM}|/var/.+`, `${claimExpected}; or a folder below /var`).describe(
      "Claims to leave out on purpose, in the same forms, and `hostPath` folders that need no backup, such as `/var/cache/app`. Default: none.",
    ),
  })
    .partial()
    .describe("Which persistent volumes a backup contains."),
}).partial();

export const backupSection = z.union([z.literal("off"), z.literal(false), settings], {
  error: "off, or a section such as { to: ~/backups }",
});
