import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { ProxmoxClient } from "./proxmox-client.ts";
import type { ListedVolume } from "./proxmox-responses.ts";

export interface StorageContents {
  /** Undefined if they cannot be listed. */
  readonly volumes: readonly ListedVolume[] | undefined;
  readonly host: string;
  readonly storage: string;
  readonly shared: boolean;
}

/**
 * The disks in the shared storages of these hosts, each as the first host lists it, and in the local storages of some.
 * `volumes` is undefined for a storage that cannot be read.
 */
export async function listStorageContents(
  client: ProxmoxClient,
  { hosts, withLocal }: { readonly hosts: readonly string[]; readonly withLocal: readonly string[] },
  signal: AbortSignal | undefined,
): Promise<readonly StorageContents[]> {
  const listings = hosts.map(async (host) => {
    const listing = client.storages(host, signal);
    const storages = await (withLocal.includes(host) ? listing : listing.catch(ignoreFailure));
    return (storages ?? [])
      .filter(({ content, enabled }) => enabled !== false && content.split(",").includes("images"))
      .filter(({ shared }) => shared === true || withLocal.includes(host))
      .map(({ storage, shared = false, active = true }) => ({ host, storage, shared, active }));
  });
  const all = (await Promise.all(listings))
    .flat()
    .sort((one, other) => Number(other.active) - Number(one.active));
  return Promise.all(
    all
      .filter((one) => !one.shared || one === all.find(({ storage }) => storage === one.storage))
      .map(async ({ active, ...place }) => ({
        ...place,
        volumes: active
          ? await client.volumes(place.host, place.storage, signal).catch(ignoreFailure)
          : undefined,
      })),
  );
}
