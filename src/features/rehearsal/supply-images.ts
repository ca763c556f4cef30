import { join } from "node:path";
import pMap from "p-map";
import { criticalFinding, type Finding } from "../../manifests/read/finding.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { mediaTypes } from "../../clients/registry/descriptor.ts";
import { type ImageName, parseImageName, splitReference } from "../../clients/registry/image-name.ts";
import { pullImage } from "../../clients/registry/image-pull.ts";
import { blobFile } from "../../clients/registry/layout-image.ts";
import type { RegistryClient, RegistryManifest } from "../../clients/registry/registry-client.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { listContainerStatuses, Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { machineArchitecture } from "../../support/architecture.ts";
import { sha256 } from "../../support/sha256.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";

/** Returns the images that the cluster's pods have pulled, as their manifests name them. */
export async function listImages(api: KubernetesApi, signal: AbortSignal): Promise<readonly string[]> {
  const used = (await list(api, Pods, { signal })).flatMap((pod) => {
    const pulled = listContainerStatuses(pod).filter(({ imageID }) => imageID !== "");
    return [...pod.spec.initContainers, ...pod.spec.containers].filter(({ name }) =>
      pulled.some((one) => one.name === name),
    );
  });
  return [...new Set(used.map(({ image }) => image))].toSorted();
}

/** The registry that a cluster pulls an image from. */
export type OpenRegistry = (image: ImageName) => Promise<RegistryClient>;

const PARALLEL_PULLS = 2;

/**
 * Copies the missing images to the lab's registry.
 * @returns the images that no node can pull anymore, excluding those that only this machine cannot pull
 */
export async function supplyImages(
  run: Pick<CastleRun, "home" | "infrastructure" | "signal">,
  images: readonly string[],
  registries: { readonly source: OpenRegistry; readonly lab: RegistryClient },
): Promise<readonly Finding[]> {
  const lost = await pMap(
    images,
    async (image) => {
      try {
        await supplyImage(run, image, registries);
        return [];
      } catch (error) {
        if (!isFailure(error) || run.signal.aborted) throw error;
        return error.code === "image/not-found" ? [lostImageFinding(image)] : [];
      }
    },
    { concurrency: PARALLEL_PULLS },
  );
  return lost.flat();
}

function lostImageFinding(image: string): Finding {
  const message = "it is no longer in its registry, so a pod that moves to another node cannot start";
  return criticalFinding(image, message, "push it again, or use an image that exists");
}

async function supplyImage(
  { home, infrastructure, signal }: Pick<CastleRun, "home" | "infrastructure" | "signal">,
  image: string,
  { source, lab }: { readonly source: OpenRegistry; readonly lab: RegistryClient },
): Promise<void> {
  const { name: text, tag = "latest", digest } = splitReference(image);
  const name = parseImageName(text);
  const { repository } = name;
  const reference = digest ?? tag;
  if ((await lab.digest(repository, reference)) !== undefined) return;
  const layout = join(home.images, sha256(image));
  const registry = await source(name);
  const pulled = await pullImage(registry, {
    repository,
    reference,
    architecture: machineArchitecture(),
    folder: layout,
    signal,
  });
  // Nodes that pull by the digest of a multi-platform index need the index too.
  if (digest !== undefined && digest !== pulled.digest)
    await addIndex(layout, await registry.manifest(repository, digest));
  // The lab treats the first segment of a name as the registry host.
  await infrastructure.lab?.call("images", {
    images: [{ repository: `${name.registry}/${repository}`, tag, layout }],
  });
}

async function addIndex(layout: string, { descriptor, bytes }: RegistryManifest): Promise<void> {
  await writeFileAtomic(blobFile(layout, descriptor.digest), bytes, 0o644);
  const index = { schemaVersion: 2, mediaType: mediaTypes.index, manifests: [descriptor] };
  await writeFileAtomic(join(layout, "index.json"), JSON.stringify(index), 0o644);
}
