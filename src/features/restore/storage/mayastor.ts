import { type Keys, REGISTRY } from "../../../clients/etcd/history.ts";
import { createSnapshotApi } from "../../../clients/etcd/objects.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { type ForeignVolume, listAllVolumes } from "../../../cluster/volumes/foreign.ts";
import { joinClaims } from "./longhorn.ts";
import { NEWER_BACKUP, type Risk } from "./risk.ts";

const DRIVER = "io.openebs.csi-mayastor";

export interface MayastorObjects {
  readonly isInstalled: boolean;
  /** Undefined if they are not readable. */
  readonly volumes: readonly Pick<ForeignVolume, "name" | "claim">[] | undefined;
}

export async function readMayastor(keys: Keys, signal: AbortSignal): Promise<MayastorObjects> {
  const isInstalled = [...keys.keys()].some(
    (key) => key === `${REGISTRY}csidrivers/${DRIVER}` || key.startsWith(`${REGISTRY}openebs.io/diskpools/`),
  );
  const all = isInstalled ? await listAllVolumes(createSnapshotApi(keys), signal).catch(ignoreFailure) : [];
  return { isInstalled, volumes: all?.filter(({ object }) => object.spec.csi?.driver === DRIVER) };
}

/** Mayastor lists its volumes in an etcd of its own, and soon after its start deletes those without a PersistentVolume. */
export function findMayastorRisks(
  backup: MayastorObjects,
  live: MayastorObjects | undefined,
): readonly Risk[] {
  if (!backup.isInstalled) return [];
  const newer = live?.volumes?.filter(
    ({ name }) => backup.volumes?.some((one) => one.name === name) !== true,
  );
  if (newer?.length === 0) return [];
  const which = newer === undefined ? "castle cannot read the current etcd to find them" : joinClaims(newer);
  return [
    {
      message: `OpenEBS Mayastor would delete the volumes that are newer than the backup: ${which}`,
      hint: NEWER_BACKUP,
      otherwise: "go on if there are none, or you can do without them",
      effects: newer?.map(({ name, claim }) => ({ kind: "lose-volume", claim, volume: name })) ?? [
        { kind: "lose-unknown-volumes" },
      ],
    },
  ];
}
