import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildParts } from "../fixtures/build-parts.ts";
import { openPartsStore } from "../fixtures/parts.ts";
import { installCommit } from "../fixtures/released-castle.ts";
import type { Suite } from "../suite.ts";

/** Compiles the older Talos, Kubernetes and castle of a suite into the stores, where they stay for later runs. */
export async function buildOlderReleases({ sets, versions = [], releases = [] }: Suite): Promise<void> {
  for (const pair of versions) {
    const store = openPartsStore(pair);
    await buildParts(store, store.defaultParts(sets));
  }
  for (const release of releases) {
    console.log(`Parts of the release ${release}`);
    const folder = await mkdtemp(join(tmpdir(), "castle-release-"));
    try {
      await installCommit(release, folder);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }
}
