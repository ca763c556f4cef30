import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { writeFileAtomic } from "../../support/write-file.ts";
import { listLanNamespaces } from "./namespace.ts";
import { tryReadJson } from "../../support/json.ts";
import { withQueuedLock } from "../../support/process-lock.ts";

/** A kernel setting of the whole machine that a lab changes. */
interface GuardedSysctl {
  readonly key: string;
  /** The minimum value. Undefined: the value is only recorded, because machines change it themselves. */
  readonly atLeast?: number;
}

/** What Talos and the kubelet set by default does not reach the host: see machine/init-change.ts. */
const guardedSysctls: readonly GuardedSysctl[] = [
  // Every kubelet, containerd and CNI watches files: 128, the default, is too few for five machines.
  { key: "fs.inotify.max_user_instances", atLeast: 8192 },
];

const settingsShape = z.record(z.string(), z.unknown());
const patchShape = z.union([
  z.object({ machine: z.object({ sysctls: settingsShape }) }).transform(({ machine }) => machine.sysctls),
  z.object({ kind: z.literal("SysctlConfig"), params: settingsShape }).transform(({ params }) => params),
]);

/** The host's settings that nodes with these patches change. Those of the network belong to each node. */
export function listPatchedSysctls(patches: readonly unknown[]): readonly GuardedSysctl[] {
  return patches
    .flatMap((patch) => Object.keys(patchShape.safeParse(patch).data ?? {}))
    .filter((key) => !/^net[./]/.test(key))
    .map((key) => ({ key }));
}

export interface SysctlOptions {
  /** The lab's state folder. */
  readonly state: string;
  /** A folder shared by all labs on the host. It may be cleared on reboot. */
  readonly shared: string;
  /** Where the kernel's settings are; /proc/sys by default. */
  readonly root?: string;
  readonly sysctls?: readonly GuardedSysctl[];
}

const recordShape = z.object({ boot: z.string(), values: z.record(z.string(), z.string()) });
type SysctlRecord = z.infer<typeof recordShape>;

/** Milliseconds: reading a few files takes a moment. */
const TURN = { interval: 20, timeout: 10_000 } as const;

/** Without the lock, a lab that starts during a restore could lose the original values or record modified ones. */
function withSysctlLock<T>({ shared }: SysctlOptions, action: () => Promise<T>): Promise<T> {
  return withQueuedLock({ path: join(shared, "sysctls.lock"), work: "kernel settings" }, TURN, action);
}

/**
 * Records the original values, then raises those that are too low. The record is stored in the shared folder, so that a
 * second lab does not mistake a raised value for the original, and in the lab's state, because the shared folder may be
 * wiped. It is valid until the host reboots, which resets the values. Call this after creating the lab's namespace,
 * which shows other labs that the values are in use.
 */
export function raiseSysctls(options: SysctlOptions): Promise<void> {
  return withSysctlLock(options, () => raise(options));
}

async function raise(options: SysctlOptions): Promise<void> {
  const { root = "/proc/sys", sysctls = guardedSysctls } = options;
  const found: Record<string, string> = {};
  for (const { key } of sysctls) {
    const value = await readSysctl(root, key);
    if (value !== undefined) found[key] = value;
  }
  const boot = await bootId(root);
  const known = (await readRecord(options.shared, boot)) ?? (await readRecord(options.state, boot));
  const record: SysctlRecord = { boot, values: { ...found, ...known?.values } };
  await writeRecord(options.state, record);
  await writeRecord(options.shared, record);
  for (const { key, atLeast } of sysctls) {
    const value = found[key];
    if (atLeast !== undefined && value !== undefined && Number(value) < atLeast) {
      await writeFile(pathOf(root, key), String(atLeast));
    }
  }
}

/** Restores the recorded values unless another lab is still up. Call it when the lab's namespace is gone. */
export function restoreSysctls(
  options: SysctlOptions,
  otherLabs: () => Promise<readonly string[]> = listLanNamespaces,
): Promise<void> {
  return withSysctlLock(options, () => restore(options, otherLabs));
}

async function restore(options: SysctlOptions, otherLabs: () => Promise<readonly string[]>): Promise<void> {
  const { root = "/proc/sys" } = options;
  const boot = await bootId(root);
  if ((await otherLabs()).length === 0) {
    const record = (await readRecord(options.shared, boot)) ?? (await readRecord(options.state, boot));
    for (const [key, value] of Object.entries(record?.values ?? {})) {
      if ((await readSysctl(root, key)) !== value) await writeFile(pathOf(root, key), value);
    }
    await rm(recordPath(options.shared), { force: true });
  }
  await rm(recordPath(options.state), { force: true });
}

function pathOf(root: string, key: string): string {
  return join(root, ...key.split("."));
}

function recordPath(folder: string): string {
  return join(folder, "sysctls.json");
}

async function readSysctl(root: string, key: string): Promise<string | undefined> {
  const text = await readFile(pathOf(root, key), "utf8").catch(() => undefined);
  return text?.trim();
}

async function bootId(root: string): Promise<string> {
  return (await readSysctl(root, "kernel.random.boot_id")) ?? "unknown";
}

async function readRecord(folder: string, boot: string): Promise<SysctlRecord | undefined> {
  const record = recordShape.safeParse(await tryReadJson(recordPath(folder))).data;
  return record?.boot === boot ? record : undefined;
}

async function writeRecord(folder: string, record: SysctlRecord): Promise<void> {
  await writeFileAtomic(recordPath(folder), `${JSON.stringify(record, undefined, 2)}\n`);
}
