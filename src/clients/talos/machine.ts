import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import { callNode } from "./single-response.ts";
import { type ApplyMode, calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";

export interface MachineVersion {
  /** With the leading v. */
  readonly talos: string;
  /** For example amd64. */
  readonly architecture: string;
  /** For example container, nocloud, metal. */
  readonly platform: string;
}

/** @throws CastleError talos/… */
export async function getVersion(client: TalosClient, settings: CallSettings = {}): Promise<MachineVersion> {
  const answer = await callNode(client, calls.version, {}, settings);
  return {
    talos: answer.version?.tag ?? "",
    architecture: answer.version?.arch ?? "",
    platform: answer.platform?.name ?? "",
  };
}

export interface ApplySettings extends CallSettings {
  /** AUTO by default: without a reboot where that is enough. Maintenance mode knows only AUTO, REBOOT and TRY. */
  readonly mode?: ApplyMode;
  /** For TRY: milliseconds until Talos reverts the configuration. */
  readonly tryTimeout?: number;
  /** Only says what would happen. */
  readonly dryRun?: boolean;
}

export interface Applied {
  readonly warnings: readonly string[];
}

/**
 * Gives a node its machine configuration: its first in maintenance mode, or another one later.
 * @throws CastleError talos/config-rejected, talos/not-in-maintenance, talos/…
 */
export async function applyConfig(
  client: TalosClient,
  config: Secret,
  { mode = "AUTO", dryRun = false, tryTimeout, ...settings }: ApplySettings = {},
): Promise<Applied> {
  const request = {
    data: Buffer.from(config.reveal()),
    mode,
    dryRun,
    ...(tryTimeout !== undefined && { tryModeTimeout: { seconds: Math.ceil(tryTimeout / 1000) } }),
  };
  const answer = await callNode(client, calls.applyConfiguration, request, { deadline: 30_000, ...settings });
  return { warnings: answer.warnings };
}

export interface BootstrapSettings extends CallSettings {
  /** From the snapshot that `etcdRecover` brought, instead of empty. */
  readonly recover?: boolean;
}

/**
 * Makes this control plane the first member of a new etcd cluster. Succeeds if it already has etcd data.
 * @throws CastleError talos/not-ready while the node cannot do it yet: retry; talos/…
 */
export async function bootstrap(
  client: TalosClient,
  { recover = false, ...settings }: BootstrapSettings = {},
): Promise<"bootstrapped" | "already-bootstrapped"> {
  try {
    await callNode(client, calls.bootstrap, { recoverEtcd: recover }, { deadline: 30_000, ...settings });
    return "bootstrapped";
  } catch (error) {
    if (error instanceof CastleError && error.details["grpc"] === "ALREADY_EXISTS")
      return "already-bootstrapped";
    throw error;
  }
}

export interface ResetSettings extends CallSettings {
  /** Cordon, drain and leave etcd first. Container mode does none of it. */
  readonly graceful: boolean;
  readonly reboot: boolean;
  /** Labels of system partitions, for example STATE and EPHEMERAL; none: all of the system disk. */
  readonly partitions?: readonly string[];
}

/**
 * Starts the node's Reset sequence, which continues after this returns.
 * @returns the actor id that the sequence's events carry
 */
export async function reset(
  client: TalosClient,
  { graceful, reboot: thenReboot, partitions, ...settings }: ResetSettings,
): Promise<string> {
  const request = {
    graceful,
    reboot: thenReboot,
    systemPartitionsToWipe: (partitions ?? []).map((label) => ({ label, wipe: true })),
    mode: "ALL" as const,
  };
  return (await callNode(client, calls.reset, request, settings)).actorId;
}

/**
 * Starts the node's Shutdown sequence, as its power button does: without draining the node first. It continues after
 * this returns.
 */
export async function shutdown(client: TalosClient, settings: CallSettings = {}): Promise<void> {
  await callNode(client, calls.shutdown, { force: true }, settings);
}
