import { randomBytes, randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import { z } from "zod";
import type { Versions } from "../../spec/versions.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreMissingFile } from "../../support/errors/failure.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { versions } from "../../support/versions.ts";
import type { LabFolders } from "../folders.ts";
import { uplinkShape } from "../uplink/settings.ts";

/** A Talos that machines can boot. */
export const systemShape = z.strictObject({
  version: z.string(),
  /** Root file system of a node. */
  path: z.string(),
  /** The unpacked node images. Without them, nodes pull every image. */
  nodeImages: z.string().optional(),
});
export type LabSystem = z.infer<typeof systemShape>;

/** A qcow2 file that virtual machines are created from, and its name in the hypervisor. */
export const diskImageShape = z.strictObject({ name: z.string(), version: z.string(), file: z.string() });

const settingsShape = z.strictObject({
  name: z.string(),
  network: z.strictObject({ cidr: z.string(), gateway: z.string() }),
  hosts: z.array(z.string()).min(1),
  bridge: z.string(),
  datastore: z.string(),
  imageDatastore: z.string(),
  /** user@realm!name and its secret. */
  token: z.strictObject({ id: z.string(), secret: z.string() }),
  /** The port of the Proxmox API on 127.0.0.1; 0 picks a free port and saves it. */
  port: z.int(),
  /** Paths of the parts that the lab is made of. */
  parts: z.strictObject({
    /** The root file system of new machines, and its Talos version. */
    rootfs: z.strictObject({ version: z.string(), path: z.string() }),
    /** Additional Talos versions on the machines' disks. */
    systems: z.array(systemShape).optional(),
    diskImages: z.array(diskImageShape).optional(),
    runc: z.string(),
    registry: z.string(),
    coredns: z.string(),
    /** The unpacked node images. Absent in older labs, whose nodes pull every image. */
    nodeImages: z.string().optional(),
    images: z.array(z.strictObject({ repository: z.string(), tag: z.string(), layout: z.string() })),
  }),
  /** Absent in older labs until the next `castle up`. */
  uplink: uplinkShape.optional(),
  /** Command that runs castle's lab agent; the daemon adds the agent's options. */
  agent: z.tuple([z.string()], z.string()),
});

/** A lab's names, network, token and parts. */
export type LabSettings = z.infer<typeof settingsShape>;

/** The versions that a lab's machines were made with. */
export function readLabVersions({ parts }: Pick<LabSettings, "parts">): Versions {
  const apiServer = parts.images.find(({ repository }) => repository.endsWith("/kube-apiserver"));
  return { talos: parts.rootfs.version, kubernetes: apiServer?.tag ?? versions.kubernetes };
}

/** Each lab has its own token, stored in its settings, which only root can read. */
export function newToken(): LabSettings["token"] {
  return {
    id: "root@pam!castle",
    secret: randomUUID({ disableEntropyCache: true }) + randomBytes(4).toString("hex"),
  };
}

/** @throws CastleError lab/settings-broken */
export async function readSettings(folders: LabFolders): Promise<LabSettings | undefined> {
  const text = await readFile(folders.settings, "utf8").catch(ignoreMissingFile);
  if (text === undefined) return undefined;
  try {
    return settingsShape.parse(JSON.parse(text));
  } catch (cause) {
    throw new CastleError("lab/settings-broken", {
      message: `${folders.settings} is not a valid lab settings file`,
      hint: `castle lab down ${folders.lab} removes the lab and its machines' disks`,
      cause,
    });
  }
}

export async function writeSettings(folders: LabFolders, settings: LabSettings): Promise<void> {
  await writeFileAtomic(folders.settings, `${JSON.stringify(settings, undefined, 2)}\n`);
}
