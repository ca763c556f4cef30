import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreCode } from "../../support/errors/failure.ts";
import { type CallSettings, type TalosClient } from "./client.ts";
import { calls } from "./calls.ts";
import { readNodeFile } from "./files.ts";
import { callNode } from "./single-response.ts";

/** Milliseconds for a node to pull an installer image over a slow line, and to write it to its disk. */
const INSTALL_TIMEOUT_MS = 900_000;

const SYSTEM_IMAGES = { driver: "CRI", namespace: "NS_SYSTEM" } as const;

/** For Talos 1.13 and newer. @returns the image's name on the node @throws CastleError talos/… */
export async function pullSystem(
  client: TalosClient,
  image: string,
  settings: CallSettings,
): Promise<string> {
  let imageName = image;
  const pull = { containerd: SYSTEM_IMAGES, imageRef: image };
  const patient = { deadline: INSTALL_TIMEOUT_MS, ...settings };
  for await (const { name } of client.stream(calls.pullSystemImage, pull, patient))
    if (name !== "") imageName = name;
  return imageName;
}

/**
 * Installs a pulled Talos into the slot that is not the default, and makes that slot the default. So a second call
 * without a reboot overwrites the running system. For Talos 1.13 and newer, which leave everything else to the caller:
 * etcd's quorum, draining, the reboot.
 * @throws CastleError talos/call-failed with the installer's last message, talos/…
 */
export async function installSystem(
  client: TalosClient,
  image: string,
  settings: CallSettings = {},
): Promise<void> {
  const patient = { deadline: INSTALL_TIMEOUT_MS, ...settings };
  let [last, exitCode]: [string, number | undefined] = ["no output", undefined];
  const install = { containerd: SYSTEM_IMAGES, source: { imageName: image } };
  for await (const { progress } of client.stream(calls.installSystem, install, patient)) {
    last = progress?.message ?? last;
    exitCode = progress?.exitCode ?? exitCode;
  }
  if (exitCode === 0) return;
  throw new CastleError("talos/call-failed", {
    message: `The installer ${image} on ${client.name} exited with ${exitCode ?? "no exit code"}: ${last.trim()}`,
  });
}

/**
 * An installer keeps running when its caller is gone. Talos checks for one before it validates a request, so a request
 * without an image reveals it and installs nothing.
 */
export async function isInstalling(client: TalosClient, settings: CallSettings): Promise<boolean> {
  try {
    await installSystem(client, "", settings);
  } catch (error) {
    if (!(error instanceof CastleError)) throw error;
    if (error.code === "talos/not-ready") return true;
    if (error.code !== "talos/call-failed") throw error;
  }
  return false;
}

/**
 * Starts the whole upgrade of a node that runs Talos 1.12 or older: it pulls and checks the image, checks etcd, drains
 * itself, installs and reboots. All but the first two go on after this returns.
 * @throws CastleError talos/…
 */
export async function upgradeSystem(
  client: TalosClient,
  image: string,
  settings: CallSettings = {},
): Promise<void> {
  const request = { image, preserve: true, stage: false, force: false } as const;
  await callNode(client, calls.upgrade, request, { deadline: INSTALL_TIMEOUT_MS, ...settings });
}

/** Starts the Reboot sequence, which continues after this returns. @throws CastleError talos/… */
export async function reboot(client: TalosClient, settings: CallSettings = {}): Promise<void> {
  await callNode(client, calls.reboot, {}, settings);
}

/**
 * Restarts the node with the system in its other slot, which ran before the last upgrade. The restart continues after
 * this returns.
 * @throws CastleError talos/call-failed if that slot is empty, talos/…
 */
export async function rollBack(client: TalosClient, settings: CallSettings = {}): Promise<void> {
  await callNode(client, calls.rollback, {}, settings);
}

/** A restarting node may be gone before it responds. Its next boot shows whether the request succeeded. */
export const ignoreLostAnswer = ignoreCode("talos/unreachable");

/** Changes with each boot. @throws CastleError talos/… */
export async function readBootId(client: TalosClient, settings: CallSettings = {}): Promise<string> {
  const [kernel, init] = await Promise.all([
    readNodeFile(client, "/proc/sys/kernel/random/boot_id", settings),
    readNodeFile(client, "/proc/1/stat", settings),
  ]);
  // Lab nodes share a kernel, so only the start time of init distinguishes their boots.
  const startTime = init.slice(init.lastIndexOf(")") + 2).split(" ")[START_TIME_FIELD];
  return `${kernel.trim()} ${startTime}`;
}

/** The field in /proc/PID/stat, counted after the program name (proc_pid_stat(5)). */
const START_TIME_FIELD = 19;
