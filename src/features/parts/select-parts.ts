import { join } from "node:path";
import { selectLabVersions } from "../../lab/host-kernel.ts";
import { allPartSets, partSets } from "../../parts/part-sets.ts";
import type { PartSet } from "../../parts/part.ts";
import { omitUnpackedImages } from "../../parts/plan.ts";
import { needsHelm, proxmoxPrograms } from "../../parts/proxmox-parts.ts";
import { PartsStore } from "../../parts/store.ts";
import { exists } from "../../support/exists.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import { readSpecFile } from "../../cluster/config/spec-file.ts";
import {
  DEFAULT_SPEC_FILE,
  openParts,
  openCastleParts,
  listRequiredParts,
  readPartsSource,
  type SelectedParts,
} from "../../cluster/tools/parts.ts";

export interface PartsFlags {
  /** The spec; by default castle.yaml in the working directory, if there is one. */
  readonly file?: string;
  readonly all: boolean;
}

/**
 * All parts, or those of a cluster.
 * @param fallback the sets to select without a cluster; by default what every lab needs
 * @throws CastleError spec/…
 */
export async function selectParts(
  context: HostContext,
  { file, all }: PartsFlags,
  fallback: readonly PartSet[] = ["machines"],
): Promise<SelectedParts> {
  const found =
    file ?? ((await exists(join(context.cwd, DEFAULT_SPEC_FILE))) ? DEFAULT_SPEC_FILE : undefined);
  const select = async (store: PartsStore, names: readonly string[]) =>
    readPartsSource(context) === "build" ? names : await omitUnpackedImages(store, names);
  if (all || found === undefined) {
    const sets = all ? allPartSets : fallback;
    const store = openParts(context, selectLabVersions());
    return { store, sets, names: await select(store, store.defaultParts(sets)), runsTerraform: true };
  }
  const { castle } = await readSpecFile(context, found);
  // Independent of PATH: the parts may be meant for another machine.
  const store = openCastleParts(context, castle);
  const programs = [...proxmoxPrograms(castle), ...(needsHelm(castle) ? ["helm"] : [])];
  return {
    store,
    sets: partSets(castle),
    names: await select(store, listRequiredParts(context, castle, programs)),
    runsTerraform: castle.hypervisor.kind !== "none",
  };
}
