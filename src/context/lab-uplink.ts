import { join, resolve } from "node:path";
import { readSettings } from "../lab/daemon/settings.ts";
import { parseUpstreamRules } from "../lab/uplink/rules.ts";
import type { UplinkSettings } from "../lab/uplink/settings.ts";
import type { LabHypervisor } from "../spec/castle.ts";
import { sha256 } from "../support/sha256.ts";
import { type HostContext, labFoldersFor, resolvePaths } from "./context.ts";

const INHERITED = /^(?:(?:https?|no)_proxy|CASTLE_MIRROR|NODE_EXTRA_CA_CERTS)$/i;

/** @throws CastleError command/usage, lab/settings-broken */
export async function resolveUplink(
  context: HostContext,
  { lab, twinOf = lab, internet = true }: Pick<LabHypervisor, "lab" | "twinOf" | "internet">,
): Promise<UplinkSettings> {
  const { env } = context;
  const folders = labFoldersFor(context, twinOf);
  const saved = (await readSettings(folders))?.uplink;
  // A command from a shell without the variable must not lift a restriction.
  const upstreams = env["CASTLE_LAB_UPSTREAMS"] ?? saved?.upstreams ?? "";
  parseUpstreamRules(upstreams);
  const cache = [env["CASTLE_IMAGE_CACHE"], saved?.cache].find(Boolean);
  const inherited = Object.keys(env).filter((name) => INHERITED.test(name));
  return {
    internet,
    upstreams,
    cache: resolve(cache ?? join(resolvePaths(context).parts, "..", "images")),
    loaded: resolve(folders.loadedImages),
    environment: sha256(JSON.stringify(env, inherited.toSorted())),
  };
}
