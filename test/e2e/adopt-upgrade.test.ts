import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { EVENTUALLY } from "./castle-command.ts";
import { systemsOf } from "./cluster.ts";
import { nextPatch, prepareNextPatch } from "./next-patch.ts";
import { useCluster } from "../journeys/scenario.ts";
import { adopted, PhotosCluster } from "../journeys/adopted/cluster.ts";

describe.skipIf(!canRunLab)("an adopted cluster", () => {
  const castle = useCluster(adopted);
  const cluster = new PhotosCluster(castle);

  it("is upgraded to the next releases of Talos and Kubernetes", async () => {
    const data = await cluster.readPhotos();
    const file = join(castle.folder, "castle.yaml");
    const text = await readFile(file, "utf8");
    const patch = await prepareNextPatch(castle);
    await patch.upgrade(nextPatch, (run) => ({ ...run, ignoredBudgets: ["traefik/traefik"] }));
    // A lab accepts only the releases that it can build.
    await writeFile(file, text);
    const wanted = `Talos (${nextPatch.talos}), ${nextPatch.kubernetes}`;
    await expect.poll(async () => new Set(await systemsOf(castle)), EVENTUALLY).toEqual(new Set([wanted]));
    expect((await cluster.readPhotos()).startsWith(data)).toBe(true);
  });
});
