import type { ClusterChange } from "../owner.ts";
import { listImageChanges } from "../rules/restarts.ts";
import type { Finding } from "../../../manifests/read/finding.ts";
import type { Check } from "./checks.ts";
import type { RehearsalNote } from "../documents.ts";

/** The kubelet repeats a failed pull after 10 s, and then after 20 s. */
const RETRY_MS = 60_000;

/** Copies the images that the twin's node cannot pull itself, such as those of a private registry. */
export class TwinImages {
  readonly #supply: (images: readonly string[]) => Promise<readonly Finding[]>;
  readonly #suppliedAt = new Map<string, number>();
  readonly #lost = new Set<string>();

  /** @param supply returns a finding for each image that its registry does not have */
  constructor(supply: (images: readonly string[]) => Promise<readonly Finding[]>) {
    this.#supply = supply;
  }

  async supply(images: readonly string[]): Promise<void> {
    const fresh = [...new Set(images)].filter((image) => !this.#suppliedAt.has(image));
    if (fresh.length === 0) return;
    for (const { object } of await this.#supply(fresh)) this.#lost.add(object);
    for (const image of fresh) this.#suppliedAt.set(image, performance.now());
  }

  /** The name is in the log, because a secret variable may be a part of it. */
  check(image: string): Check {
    if (this.#lost.has(image))
      return { state: "failed", message: "its image is not in the registry", log: image };
    const isRetried = performance.now() - (this.#suppliedAt.get(image) ?? Infinity) > RETRY_MS;
    return {
      state: isRetried ? "blocked" : "waiting",
      message: "this machine cannot pull its image",
      log: image,
    };
  }
}

/** The lab's registry stores images without their host, so the old copy would be used in place of the new one. */
export function listMovedImages(change: ClusterChange): readonly RehearsalNote[] {
  return listImageChanges(change)
    .filter(({ from, to }) => from !== null && to !== null && removeHost(from) === removeHost(to))
    .map(({ object }) => ({
      object,
      message: "its image only moves to another registry, and the twin uses the old copy",
    }));
}

function removeHost(image: string): string {
  return image.replace(/^(?:[^/]*[.:][^/]*\/)?(?:library\/)?/, "");
}
