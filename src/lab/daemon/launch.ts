import { spawn } from "node:child_process";
import { mkdir, open, readFile, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { CastleError } from "../../support/errors/castle-error.ts";
import { poll, tryPoll } from "../../support/poll.ts";
import { endProcess } from "../../support/process-identity.ts";
import { findLockHolder } from "../../support/process-lock.ts";
import type { LabDescriptor } from "../descriptor.ts";
import type { LabFolders } from "../folders.ts";
import { type LabControl, labControl } from "./control-client.ts";
import { readDescriptor } from "./descriptor-file.ts";
import { readFailure } from "./failure-file.ts";
import { assertOwnLab } from "./owner.ts";
import { assertDiskSpace } from "./disk-space.ts";
import type { LabSettings } from "../../formats/lab-settings.ts";
import { readSettings, writeSettings } from "./settings.ts";
import { keepSystems, listSystems } from "./systems.ts";

export interface RunningLab {
  readonly descriptor: LabDescriptor;
  readonly control: LabControl;
}

export interface LaunchOptions {
  readonly folders: LabFolders;
  /** The desired settings. An existing lab keeps its token and port. */
  readonly settings: LabSettings;
  /** Program and arguments that run the daemon, for example node, castle.js, lab, serve, NAME. */
  readonly command: readonly [string, ...string[]];
  /** From `identifyProgram`. A daemon from a different castle build is replaced. */
  readonly program: string;
  readonly signal?: AbortSignal;
}

/** Milliseconds that a running daemon has to answer. */
const DAEMON_TIMEOUT_MS = 60_000;

/**
 * Returns the lab if its daemon responds. Connecting to a dead daemon fails immediately; a live one may be slow on a
 * busy host or while it wipes a disk.
 * @param timeout milliseconds
 */
export async function findLab(
  folders: LabFolders,
  timeout = DAEMON_TIMEOUT_MS,
): Promise<RunningLab | undefined> {
  const descriptor = await readDescriptor(folders);
  if (descriptor === undefined) return undefined;
  const control = labControl({ lab: folders.lab, socket: folders.control, timeout });
  const isRunning = await control.call("status", {}).then(
    ({ pid }) => pid === descriptor.pid,
    () => false,
  );
  if (!isRunning) return undefined;
  return { descriptor, control: labControl({ lab: folders.lab, socket: folders.control }) };
}

/**
 * Starts the lab's daemon unless it is already running. The daemon restarts the machines that were on.
 * @throws CastleError lab/start-failed with the end of the daemon's log, lab/other-network, lab/elsewhere,
 * lab/disk-full
 */
export async function ensureLab(options: LaunchOptions): Promise<RunningLab> {
  const { folders, settings, command, program, signal } = options;
  await assertOwnLab(folders);
  const kept = await readSettings(folders);
  assertSameNetwork(folders, settings, kept);
  const running = await waitForRunningDaemon(folders, signal);
  if (running !== undefined) {
    if (running.descriptor.program === program && isDeepStrictEqual(kept?.uplink, settings.uplink)) {
      if (kept !== undefined) await addVersions(running.control, settings, kept);
      return running;
    }
    // The machines do not depend on it.
    const daemon = await findLockHolder(folders.daemonLock);
    if (daemon !== undefined) await endProcess(daemon.process, 10_000);
  }
  await assertDiskSpace(folders, kept === undefined ? "fresh" : "kept");
  await writeSettings(
    folders,
    kept === undefined ? settings : { ...keepSystems(settings, kept), token: kept.token, port: kept.port },
  );
  await rm(folders.descriptor, { force: true });
  const exited = await startDaemon(folders, command);
  return poll(
    async () => {
      const lab = await findLab(folders);
      if (lab !== undefined || exited.code === undefined) return lab;
      // Another command started a daemon first, so use that one.
      if ((await findLockHolder(folders.daemonLock)) !== undefined) return undefined;
      throw (
        (await readFailure(folders)) ?? (await startFailedError(folders, `it exited with ${exited.code}`))
      );
    },
    {
      interval: 50,
      timeout: 120_000,
      signal,
      onTimeout: () =>
        new CastleError("lab/start-failed", {
          message: `The daemon of lab ${folders.lab} did not come up within 120 s`,
          hint: `see its log: ${folders.log}`,
        }),
    },
  );
}

/** Adds the wanted Talos and Kubernetes to a running lab that was started with others. */
async function addVersions(control: LabControl, { parts }: LabSettings, kept: LabSettings): Promise<void> {
  const { rootfs, nodeImages, images } = parts;
  const tags = new Set(kept.parts.images.map(({ repository, tag }) => `${repository}:${tag}`));
  if (listSystems(kept).some(({ version }) => version === rootfs.version)) {
    const isNew = images.some(({ repository, tag }) => !tags.has(`${repository}:${tag}`));
    if (isNew) await control.call("images", { images });
    return;
  }
  await control.call("system", { system: { ...rootfs, nodeImages }, images });
}

/**
 * Waits for a daemon that another run, possibly an interrupted one, has started. A daemon that does not respond in time
 * is stopped so that a new one can replace it; the machines do not depend on it.
 */
async function waitForRunningDaemon(
  folders: LabFolders,
  signal?: AbortSignal,
): Promise<RunningLab | undefined> {
  const daemon = await findLockHolder(folders.daemonLock);
  if (daemon === undefined) return undefined;
  const found = await tryPoll(
    async () => {
      const lab = await findLab(folders);
      if (lab !== undefined) return lab;
      // Only a new daemon rewrites a damaged descriptor.
      if (await isDescriptorDamaged(folders)) return "damaged";
      return (await findLockHolder(folders.daemonLock)) === undefined ? "ended" : undefined;
    },
    { interval: 50, timeout: DAEMON_TIMEOUT_MS, signal },
  );
  if (typeof found === "object") return found;
  if (found !== "ended") await endProcess(daemon.process, 10_000);
  return undefined;
}

async function isDescriptorDamaged(folders: LabFolders): Promise<boolean> {
  const text = await readFile(folders.descriptor, "utf8").catch(() => undefined);
  return text !== undefined && (await readDescriptor(folders)) === undefined;
}

function assertSameNetwork(folders: LabFolders, wanted: LabSettings, kept: LabSettings | undefined): void {
  if (kept === undefined) return;
  const same = kept.network.cidr === wanted.network.cidr && kept.network.gateway === wanted.network.gateway;
  if (same) return;
  throw new CastleError("lab/other-network", {
    message: `Lab ${folders.lab} was created for ${kept.network.cidr} with gateway ${kept.network.gateway}, not for ${wanted.network.cidr} with gateway ${wanted.network.gateway}`,
    hint: `rename the lab in castle.yaml, or delete it with its machines: castle lab down ${folders.lab}`,
  });
}

/** Starts the daemon in its own session, so that it outlives this process and its terminal. */
async function startDaemon(
  folders: LabFolders,
  [program, ...args]: readonly [string, ...string[]],
): Promise<{ code: string | undefined }> {
  await mkdir(dirname(folders.log), { recursive: true, mode: 0o700 });
  const log = await open(folders.log, "a", 0o600);
  const exited: { code: string | undefined } = { code: undefined };
  try {
    const child = spawn(program, args, { detached: true, stdio: ["ignore", log.fd, log.fd] });
    child.on("error", (error) => {
      exited.code = error.message;
    });
    child.on("exit", (code, signal) => {
      exited.code = signal ?? `exit code ${code}`;
    });
    child.unref();
  } finally {
    await log.close();
  }
  return exited;
}

async function startFailedError(folders: LabFolders, how: string): Promise<CastleError> {
  const text = await readFile(folders.log, "utf8").catch(() => "");
  const words = text.trimEnd().split("\n").slice(-6).join("\n");
  return new CastleError("lab/start-failed", {
    message: `The daemon of lab ${folders.lab} did not come up: ${how}\n${words}`,
    hint: `see its log: ${folders.log}`,
  });
}
