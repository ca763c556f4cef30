import type { PartsStore } from "../src/parts/store.ts";
import { readLayoutImage } from "../src/clients/registry/layout-image.ts";

/** GiB of the images of a cluster with the platform and monitoring. Each blob counts once, as in a registry. */
export async function measureImageSize(store: PartsStore): Promise<number> {
  const sizes = new Map<string, number>();
  for (const { layout } of await store.images(["machines", "platform", "monitoring"])) {
    const { layers, config } = await readLayoutImage(layout);
    for (const { digest, size } of [...layers, config]) sizes.set(digest, size);
  }
  return [...sizes.values()].reduce((sum, size) => sum + size, 0) / 1024 ** 3;
}
