import { randomBytes } from "node:crypto";
import type { CastleNode } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import { assertAuthoritiesCurrent } from "../../clients/talos/authorities.ts";
import {
  type CastleConfigs,
  configContract,
  renderConfigs,
  writeConfigs,
} from "../../clients/talos/config.ts";
import { needsDiskKey } from "../../clients/talos/disk-encryption.ts";
import { generateSecrets } from "../../clients/talos/secrets.ts";
import { readCredentials, replaceCredentials, type Credentials } from "../../clients/talos/talosconfig.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import {
  applyPhase,
  assertNoCaRotation,
  isInPhase,
  issuePhaseAdmin,
  readCaRotation,
} from "../infrastructure/ca-rotation.ts";
import type { CaRotation } from "../../formats/secrets/ca-rotation.ts";
import { readRunningConfigs } from "./preconditions.ts";

/** The cluster's identity: the configurations of its nodes, and castle's own credentials for them. */
export interface CastleIdentity {
  readonly configs: CastleConfigs;
  readonly credentials: Credentials;
}

/** The configuration of one node. */
export function getNodeConfig(
  { configs }: Pick<CastleIdentity, "configs">,
  { name }: Pick<CastleNode, "name">,
): Secret {
  const config = configs.nodes.get(name);
  if (config === undefined) throw new Error(`no configuration was rendered for ${name}`);
  return config;
}

/** The part of a run that secrets and configurations need: `castle render` has no Terraform and no progress. */
export interface IdentityRun
  extends Pick<CastleRun, "castle" | "home" | "infrastructure" | "store" | "signal"> {
  readonly programs: Pick<CastleRun["programs"], "talosctl">;
}

/**
 * `renderIdentity` for an operation that gives the configurations to nodes.
 * @throws CastleError talos/secrets-outdated, lifecycle/unfinished
 */
export async function ensureIdentity(run: IdentityRun): Promise<CastleIdentity> {
  const [identity, running] = await Promise.all([renderIdentity(run), readRunningConfigs(run)]);
  const [wanted] = identity.configs.nodes.values();
  for (const active of running) assertAuthoritiesCurrent(active, wanted);
  // The control planes sign a new node's certificates, and only the rotation changes their CAs in a safe order.
  const rotation = await readCaRotation(run);
  if (rotation !== undefined && !running.every((active) => isInPhase(active, rotation)))
    await assertNoCaRotation(run);
  return identity;
}

/**
 * Reads the cluster's secrets from the store, or creates and saves them for a new cluster before anything uses them,
 * and renders all machine configurations.
 */
export async function renderIdentity(run: IdentityRun): Promise<CastleIdentity> {
  const { castle, home, infrastructure, store, programs, signal } = run;
  const tool = { path: programs.talosctl, folder: home.talos, signal };
  let bundle = await store.get("talos-secrets");
  if (bundle === undefined) {
    bundle = await generateSecrets(tool, configContract(castle.talos.version));
    await store.put({ "talos-secrets": bundle });
  }
  const secrets = needsDiskKey(castle) ? { bundle, diskKey: await ensureDiskKey(run) } : { bundle };
  const rendered = await renderConfigs(tool, castle, infrastructure.nodes, secrets);
  const rotation = await readCaRotation(run);
  const configs = rotation === undefined ? rendered : await followRotation(rendered, rotation);
  await writeConfigs(home.talos, configs);
  return { configs, credentials: readCredentials(configs.talosconfig) };
}

/** A node that is replaced or restored during a rotation joins in its phase, so a dead node cannot block it. */
async function followRotation(
  { nodes, talosconfig }: CastleConfigs,
  rotation: CaRotation,
): Promise<CastleConfigs> {
  return {
    nodes: new Map([...nodes].map(([name, config]) => [name, applyPhase(config.reveal(), rotation)])),
    talosconfig:
      rotation.name === "talos"
        ? replaceCredentials(talosconfig, await issuePhaseAdmin(rotation, new Date()))
        : talosconfig,
  };
}

/**
 * Saved before the first disk is encrypted with it, and never replaced, because a new key would not decrypt the disks.
 */
async function ensureDiskKey({ store }: IdentityRun): Promise<Secret> {
  const saved = await store.get("disk-key");
  if (saved !== undefined) return saved;
  const created = new Secret(randomBytes(32).toString("base64url"));
  await store.put({ "disk-key": created });
  return created;
}
