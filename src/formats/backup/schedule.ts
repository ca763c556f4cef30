import { z } from "zod";
import { JOB_RECEIVERS } from "../../spec/receivers.ts";
import { accessShape, sftpAccessShape } from "../secrets/backup-access.ts";
import { lineageShape } from "./lineage.ts";

/* The Secret of the backup schedule, and the part of it that the secret store has as `backup-settings`. */

export const SCHEDULE_FILES = {
  settings: "settings.json",
  talos: "talos.json",
  configuration: "configuration.age",
  authority: "ca.crt",
};

const receiverShape = z.object({
  name: z.enum(JOB_RECEIVERS),
  url: z.string(),
  token: z.string().optional(),
});
export type JobReceiver = z.infer<typeof receiverShape>;

const rule = z.int().exactOptional();
const retentionShape = z.object({ count: rule, days: rule, daily: rule, weekly: rule, monthly: rule });

/** `keep`, `keepDays`, `keepDaily`, `keepWeekly`, and `keepMonthly` of castle.yaml. */
export type Retention = Readonly<z.infer<typeof retentionShape>>;

export const settingsShape = z.object({
  manifest: z.object({ castle: z.string(), cluster: z.string(), authority: z.string(), talos: z.string() }),
  place: z.string(),
  /** One of these two, depending on `place`. */
  s3: accessShape.omit({ authority: true }).optional(),
  sftp: sftpAccessShape.optional(),
  retention: retentionShape,
  /** One or more, separated by spaces. */
  recipient: z.string(),
  /** Those that a rotation has replaced. */
  formerRecipients: z.array(z.string()).optional(),
  hypervisor: z.string().default(""),
  /** For a cluster that has no record of its own. */
  lineage: lineageShape.optional(),
  volumesKey: z.string().optional(),
  /** The keys of castle.yaml through which a failure is reported. */
  alerts: z.array(z.string()).optional(),
  /** The keys of the receivers that castle's Alertmanager notifies instead of the Job. */
  alertmanagerKeys: z.array(z.string()).optional(),
  /** Those that the Job notifies. Absent if there are none. */
  receivers: z.array(receiverShape).optional(),
  /** The URL of `backup.ping`. */
  ping: z.string().optional(),
  pingToken: z.string().optional(),
  selection: z
    .object({ include: z.array(z.string()).readonly(), exclude: z.array(z.string()).readonly() })
    .partial()
    .optional(),
  controlPlanes: z.array(z.object({ name: z.string(), address: z.string() })),
  storageNodes: z.array(z.string()),
  /** A new or wiped node has another machine ID, so a copy of these settings in another cluster fits no node. */
  machineIds: z.array(z.string()),
});

export type ScheduleSettings = z.infer<typeof settingsShape>;

/** Increase this when a CronJob that is already installed would misread what castle writes to the location. */
export const SCHEDULE_FORMAT = 2;

export const protectionShape = settingsShape
  .pick({
    place: true,
    s3: true,
    sftp: true,
    retention: true,
    selection: true,
    alerts: true,
    alertmanagerKeys: true,
    recipient: true,
    formerRecipients: true,
  })
  .extend({
    /** Only in the secret store: the `SCHEDULE_FORMAT` of the castle that has installed the CronJob. */
    format: z.int().optional(),
  });

/** The settings of a schedule that decide who can read its backups, where they go, how long they are kept, and who is alerted. */
export type Protection = z.infer<typeof protectionShape>;
