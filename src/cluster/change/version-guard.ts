import type { CastleContext } from "../context/context.ts";
import { assertLabVersions } from "../hypervisor/lab.ts";
import { warnOfUntested } from "../config/untested-warning.ts";
import { validateConfigs } from "../config/validate-configs.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type Effect, hasEffect } from "../infrastructure/effects.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import {
  assertUntestedAllowed,
  findUntested,
  getVersions,
  isUntested,
  type SeenVersions,
} from "../../spec/untested.ts";
import { type Versions, withVersions } from "../../spec/versions.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { readComponentImages, versionOfImage } from "../../clients/talos/component-images.ts";
import { getVersion } from "../../clients/talos/machine.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";

/** The effects that write a machine configuration. */
export const CONFIGURING = [
  "reconcile",
  "configure",
  "join",
  "create-machine",
  "upgrade",
  "restore-etcd",
] as const;
/** A machine is wiped or deleted only if castle would also configure it again. */
const GUARDED = [...CONFIGURING, "wipe", "delete-machine"] as const;

/** Milliseconds for a node that may be off. */
const ANSWER_TIMEOUT_MS = 2_000;

/** The part of the guard that needs no node and no program. @throws CastleError lifecycle/untested-version */
export function assertVersionsAllowed(
  context: CastleContext,
  { effects = [], targets }: { readonly effects?: readonly Effect[]; readonly targets?: Partial<Versions> },
): void {
  if (!hasEffect(effects, ...GUARDED)) return;
  assertUntestedAllowed({ ...getVersions(context.castle), ...targets }, [], context.allowedUntested);
}

/**
 * Reads the nodes' versions, and warns of an untested one. Unlike the other guards, this one also works without a run.
 * @returns the check of a plan's effects, which throws lifecycle/untested-version, spec/invalid, or parts/missing
 */
export async function openVersionGuard(
  context: CastleContext,
  run: CastleRun | undefined,
  targets: Partial<Versions> = {},
): Promise<(effects: readonly Effect[]) => Promise<void>> {
  const castle = withVersions(context.castle, targets);
  const wanted = getVersions(castle);
  const running =
    run === undefined ? [] : ((await readNodeVersions(context, run).catch(ignoreFailure)) ?? []);
  const releases = findUntested(wanted, ...running);
  warnOfUntested(context, wanted, ...running);
  let validation: Promise<void> | undefined;
  return async (effects) => {
    if (releases.length === 0 || !hasEffect(effects, ...GUARDED)) return;
    assertUntestedAllowed(wanted, running, context.allowedUntested);
    if (getLab(castle) !== undefined) assertLabVersions(castle);
    const talos = isUntested({ talos: wanted.talos })
      ? wanted.talos
      : (releases.find(({ product }) => product === "talos")?.version ?? wanted.talos);
    if (talos !== wanted.talos && needsCurrentSpec(effects)) {
      throw new CastleError("lifecycle/untested-version", {
        message: `A node runs Talos ${talos}, but castle.yaml specifies ${wanted.talos}, which new machines and configurations would get`,
        hint: `set talos.version to ${talos} in castle.yaml, and run the same command again`,
      });
    }
    validation ??= validateConfigs({ ...context, castle: withVersions(castle, { talos }) });
    await validation;
  };
}

/** An upgrade updates castle.yaml itself, and a restore needs the versions of its backup there. */
function needsCurrentSpec(effects: readonly Effect[]): boolean {
  return hasEffect(effects, ...CONFIGURING, "wipe") && !hasEffect(effects, "upgrade", "restore-etcd");
}

/** Of the nodes that respond. Another program, such as tuppr, may have upgraded them. */
async function readNodeVersions(
  { restored }: CastleContext,
  run: CastleRun,
): Promise<readonly SeenVersions[]> {
  const stored = await run.store.get("talosconfig");
  const talosconfig = stored ?? restored?.secrets.get("talosconfig");
  if (talosconfig === undefined) return [];
  const clients = new NodeClients(run, readCredentials(talosconfig));
  const call = { signal: run.signal, deadline: ANSWER_TIMEOUT_MS };
  const read = async (node: CastleNode): Promise<readonly SeenVersions[]> => {
    const client = await clients.trusted(node);
    const [{ talos }, config] = await Promise.all([
      getVersion(client, call),
      activeConfig(client, call).catch(ignoreFailure),
    ]);
    const images = config === undefined ? [] : Object.values(readComponentImages(config));
    return [{ talos }, ...images.map((image) => ({ kubernetes: versionOfImage(image) }))];
  };
  const reads = run.castle.nodes.map((node) => read(node).catch(ignoreFailure));
  return (await Promise.all(reads).finally(() => clients.close())).flatMap((seen) => seen ?? []);
}
