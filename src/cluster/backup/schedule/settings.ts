import { z } from "zod";
import { JOB_RECEIVERS } from "../../../spec/receivers.ts";
import { accessShape, sftpAccessShape } from "../location/access.ts";

/** Where the pod has its Secret, and the files in it. */
export const SETTINGS_FOLDER = "/settings";
export const FILES = {
  settings: "settings.json",
  talos: "talos.json",
  configuration: "configuration.age",
  authority: "ca.crt",
};

/** With this argument, the backup's container only tests `backup.ping`. */
export const TEST_PING = "test-ping";
/** With this one, it only sends a test notification to `receivers`. */
export const TEST_RECEIVERS = "test-receivers";

const receiverShape = z.object({
  name: z.enum(JOB_RECEIVERS),
  url: z.string(),
  token: z.string().optional(),
});
export type JobReceiver = z.infer<typeof receiverShape>;

export const settingsShape = z.object({
  manifest: z.object({ castle: z.string(), cluster: z.string(), authority: z.string(), talos: z.string() }),
  place: z.string(),
  /** One of these two, depending on `place`. */
  s3: accessShape.omit({ authority: true }).optional(),
  sftp: sftpAccessShape.optional(),
  retention: z.object({ count: z.int().exactOptional(), days: z.int().exactOptional() }),
  /** One or more, separated by spaces. */
  recipient: z.string(),
  /** Those that a rotation has replaced. */
  formerRecipients: z.array(z.string()).optional(),
  hypervisor: z.string().default(""),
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
