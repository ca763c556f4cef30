import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withClusterAccess } from "../../infrastructure/cluster-access.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { getAt, getList } from "../../../spec/config-tree.ts";
import { isContainer } from "../../../spec/driver.ts";
import { listUserPatches } from "../../../spec/patch-translation.ts";
import { activeConfig } from "../../../clients/talos/active-config.ts";
import { splitDocuments } from "../../../clients/talos/config-text.ts";
import { systemDisks, volumeStatuses } from "../../../clients/talos/kinds.ts";
import { listResources } from "../../../clients/talos/resources.ts";

/** Milliseconds for a node that may be off to report its configuration. */
const CONFIG_TIMEOUT_MS = 2_000;

/** What a node has on its disks. */
export interface DiskLayout {
  readonly node: CastleNode;
  /** False: the node did not respond, and the documents are the patches in castle.yaml. */
  readonly isLive: boolean;
  readonly documents: readonly unknown[];
  /** By the ID of each volume that Talos has located. */
  readonly isOnSystemDisk: ReadonlyMap<string, boolean>;
}

export async function readLayouts(
  castle: Castle,
  run: CastleRun | undefined,
  nodes: readonly CastleNode[],
): Promise<readonly DiskLayout[]> {
  // castle.yaml may be older than what a node runs.
  const live = run && nodes.length > 0 ? await queryLayouts(run, nodes).catch(ignoreFailure) : undefined;
  return nodes.map(
    (node, index) =>
      live?.[index] ?? {
        node,
        isLive: false,
        documents: listUserPatches(castle, node).map(({ content }) => content),
        isOnSystemDisk: new Map(),
      },
  );
}

function queryLayouts(run: CastleRun, nodes: readonly CastleNode[]) {
  const settings = { signal: run.signal, deadline: CONFIG_TIMEOUT_MS };
  return withClusterAccess(run, ({ clients }) =>
    Promise.all(
      nodes.map(async (node): Promise<DiskLayout | undefined> => {
        const client = await clients.trusted(node);
        const config = await activeConfig(client, settings).catch(ignoreFailure);
        if (config === undefined) return undefined;
        const documents = splitDocuments(config);
        const [volumes = [], [system] = []] =
          node.disks.length > 0 && documents.some(isMountedVolume)
            ? await Promise.all([
                listResources(client, volumeStatuses, settings).catch(ignoreFailure),
                listResources(client, systemDisks, settings).catch(ignoreFailure),
              ])
            : [];
        const located = volumes.flatMap(({ id, spec: { location } }) =>
          location && system ? [[id, location.startsWith(`/dev/${system.spec.diskID}`)] as const] : [],
        );
        return { node, isLive: true, documents, isOnSystemDisk: new Map(located) };
      }),
    ),
  );
}

function isMountedVolume(document: unknown): boolean {
  return ["UserVolumeConfig", "ExistingVolumeConfig"].includes(String(getAt(document, "kind")));
}

/**
 * The folders that are known to be on other disks than the system disk, and that the node can open again.
 * @param lost STATE, or the whole machine with its TPM
 */
export function listSurvivingMounts(
  castle: Castle,
  { node, documents, isOnSystemDisk }: DiskLayout,
  lost: "STATE" | "machine" | undefined,
): readonly string[] {
  // A container has no disks, so these folders are on its system disk.
  if (isContainer(castle, node)) return [];
  const partitions = documents
    .flatMap((document) => getList(document, "machine.disks"))
    .flatMap((disk) => getList(disk, "partitions"));
  const volumes = documents.filter(isMountedVolume).flatMap((document) => {
    const name = String(getAt(document, "name"));
    const match = String(getAt(document, "provisioning.diskSelector.match"));
    const isOnSystem =
      isOnSystemDisk.get(`u-${name}`) ??
      isOnSystemDisk.get(`e-${name}`) ??
      !/^([^|(]*&&)?\s*!system_disk\s*(&&[^|]*)?$/.test(match);
    return isOnSystem || (lost !== undefined && losesKeys(document, lost)) ? [] : `/var/mnt/${name}`;
  });
  return [...partitions.map((partition) => String(getAt(partition, "mountpoint"))), ...volumes];
}

/** Talos derives a key with `lockToState` from a salt in STATE, so the data is lost although its disk is not wiped. */
export function losesKeys(document: unknown, lost: "STATE" | "machine"): boolean {
  const keys = getList(document, "encryption.keys");
  return (
    ["UserVolumeConfig", "RawVolumeConfig"].includes(String(getAt(document, "kind"))) &&
    keys.length > 0 &&
    keys.every(
      (key) => getAt(key, "lockToState") === true || (lost === "machine" && getAt(key, "tpm") !== undefined),
    )
  );
}
