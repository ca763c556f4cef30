import { z } from "zod";
import type { SecretStore } from "../../../../clients/secrets/store.ts";
import { readReplaceableRecord } from "../../../../clients/secrets/record.ts";
import { JOB_RECEIVERS } from "../../../../spec/receivers.ts";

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

export const accessShape = z.object({
  endpoint: z.string(),
  region: z.string(),
  accessKey: z.string(),
  secretKey: z.string(),
  /** PEM of a private certificate authority. */
  authority: z.string().optional(),
});

/** The S3 server and its key, as the secret `backup-credentials` has them. */
export type S3Access = z.infer<typeof accessShape>;

/** The secret `backup-ssh`: castle's key, and the pinned host keys by their servers' names in a known_hosts file. */
export const sshKeysShape = z.object({ privateKey: z.string(), hostKeys: z.record(z.string(), z.string()) });
export type SshKeys = z.infer<typeof sshKeysShape>;

/** `endpoint` is sftp://USER@HOST:PORT. */
const sftpAccessShape = sshKeysShape.extend({ endpoint: z.string() });
export type SftpAccess = z.infer<typeof sftpAccessShape>;
export type ScheduleAccess = S3Access | SftpAccess;

/** Without it, castle asks for the key in the environment, and stores that. */
export function readStoredAccess(store: Pick<SecretStore, "get">): Promise<ScheduleAccess | undefined> {
  return readReplaceableRecord(store, "backup-credentials", z.union([accessShape, sftpAccessShape]));
}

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
