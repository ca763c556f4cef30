import { parseImageReference } from "../../clients/registry/image-reference.ts";
import { pushImage } from "../../clients/registry/image-push.ts";
import { readLayoutImage } from "../../clients/registry/layout-image.ts";
import type { OwnImages, PlatformRun } from "../platform/platform-run.ts";
import { runStep } from "../../support/journal/step.ts";

/**
 * Pushes castle's own images to the spec's registry if it does not have exactly these.
 * @throws CastleError image/registry-refused, image/registry-unreachable
 */
export async function pushOwnImages({ registry, layouts }: OwnImages): Promise<{ detail: string }> {
  const pushed = await Promise.all(
    [...layouts].map(async ([name, layout]) => {
      const { repository, reference } = parseImageReference(name);
      const { manifest } = await readLayoutImage(layout);
      if ((await registry.digest(repository, reference)) === manifest.descriptor.digest) return [];
      await pushImage(registry, layout, { repository, tag: reference });
      return [`${repository}:${reference}`];
    }),
  );
  const names = pushed.flat();
  return { detail: names.length === 0 ? "up to date" : `pushed ${names.join(", ")}` };
}

/** Runs before the nodes start, because they pull these images. */
export async function pushImages({ castle, ownImages, report }: PlatformRun): Promise<void> {
  if (ownImages === undefined || ownImages.layouts.size === 0) return;
  const step = { id: "own-images", title: `castle's own images in ${castle.registry}` };
  await runStep(report, step, () => pushOwnImages(ownImages));
}
