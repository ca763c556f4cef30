import { join, resolve } from "node:path";
import { parse } from "yaml";
import { z } from "zod";
import { readSettings } from "../../lab/daemon/settings.ts";
import { parseUpstreamRules } from "../../lab/uplink/rules.ts";
import type { UplinkSettings } from "../../formats/lab-settings.ts";
import type { Castle } from "../../spec/castle.ts";
import type { LabHypervisor } from "../../spec/hypervisor.ts";
import { exists } from "../../support/exists.ts";
import { sha256 } from "../../support/sha256.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { type HostContext, labFoldersFor, resolvePaths } from "../context/context.ts";

const INHERITED = /^(?:(?:https?|no)_proxy|CASTLE_MIRROR|NODE_EXTRA_CA_CERTS)$/i;

/** @throws CastleError command/usage, lab/settings-broken */
export async function resolveUplink(
  context: HostContext,
  { lab, twinOf = lab, internet }: Pick<LabHypervisor, "lab" | "twinOf" | "internet">,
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
    internet: internet ?? ((await exists(folders.restoredFromProxmox)) ? "images" : true),
    upstreams,
    cache: resolve(cache ?? join(resolvePaths(context).parts, "..", "images")),
    loaded: resolve(folders.loadedImages),
    environment: sha256(JSON.stringify(env, inherited.toSorted())),
  };
}

const labShape = z.object({ hypervisor: z.union([z.literal("lab"), z.strictObject({ lab: z.unknown() })]) });

/**
 * The workloads in a real cluster's backup hold its credentials, so a lab that restores one defaults to images only.
 * @param spec the castle.yaml in the backup
 */
export async function isolateRestoredLab(
  context: HostContext,
  hypervisor: Castle["hypervisor"],
  spec: string,
): Promise<void> {
  if (hypervisor.kind !== "lab" || labShape.safeParse(parse(spec, { merge: true })).success) return;
  await writeFileAtomic(labFoldersFor(context, hypervisor.lab).restoredFromProxmox, "");
  if (hypervisor.internet !== undefined) return;
  context.report({
    type: "warning",
    message:
      "The backup is not from a lab. The lab's internet access is limited to pulling images, so that it cannot write to that cluster's backups or DNS",
    hint: "for full access, set hypervisor.lab.internet: true and run castle up",
  });
}
