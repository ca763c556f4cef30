import type { SavedClaim } from "../../../../formats/backup/contents.ts";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { list } from "../../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../../clients/kubernetes/model/storage.ts";
import type { Disk } from "../../../volumes/inventory.ts";
import { type Claim, STORAGE_CLASS } from "../../../../manifests/platform/storage/layout.ts";
import { runInMover } from "../../../volumes/mover.ts";
import { parseHeldClaim } from "../../restore/place-volumes.ts";
import type { VolumeAccess } from "../stop-workloads.ts";
import { CLAIM_ROLE, INSTANCE, INSTANCE_ROLE } from "./base-backup.ts";
import { createClaim } from "./definitions.ts";

/** The primaries of CloudNativePG, with the time of their last checkpoint. Only that operator writes both files. */
const FIND = `for data in volumes/*/*/pgdata; do
  if [ -e "$data/custom.conf" ] && [ -e "$data/override.conf" ] && [ ! -e "$data/standby.signal" ]; then
    stat -c '%Y %n' "$data/global/pg_control" || true
  fi
done`;

/**
 * In a new etcd, creates claims for the databases on the data disks whose claims were never saved, for example because
 * the API was down at the wipe. The operator adopts and resizes them.
 */
export async function claimOrphanedDatabases(
  { api, report, signal }: VolumeAccess,
  disks: readonly Disk[],
): Promise<void> {
  const used = disks.filter(({ volumes }) => volumes.some(({ claim }) => /-\d+$/.test(claim.name)));
  const output = await Promise.all(used.map(({ node }) => runInMover(api, { node, script: FIND, signal })));
  // The folders of former primaries stay on the disks.
  const found = [...output.join("").matchAll(/^(\d+) volumes\/([^/\n]+\/[^/\n]+)-(\d+)\//gm)].toSorted(
    (one, other) => Number(one[1]) - Number(other[1]),
  );
  for (const [database, serial] of new Map(found.map(([, , name = "", number = ""]) => [name, number]))) {
    const cluster = parseHeldClaim({ claim: database });
    const labelSelector = `cnpg.io/cluster=${cluster.name}`;
    const present = await list(api, PersistentVolumeClaims, {
      namespace: cluster.namespace,
      labelSelector,
      signal,
    });
    if (present.length === 0) {
      for (const { claim } of used.flatMap(({ volumes }) => volumes)) {
        const saved = defineClaim(cluster, serial, claim);
        if (saved !== undefined) await createClaim(api, saved, signal);
      }
    } else if (
      present.every(({ metadata }) => metadata.annotations["cnpg.io/pvcStatus"] === "initializing")
    ) {
      throw new CastleError("volume/not-restored", {
        message: `CloudNativePG is about to create ${database} empty, although ${database}-${serial} has its data`,
        hint: `suspend what applies that Cluster, and delete it, which keeps the data. Then run castle up, and apply it again`,
      });
    }
    report({ type: "progress", id: "storage", message: `found the database ${database}` });
  }
}

function defineClaim(cluster: Claim, serial: string, claim: Claim): SavedClaim | undefined {
  const instance = `${cluster.name}-${serial}`;
  if (claim.namespace !== cluster.namespace || !claim.name.startsWith(instance)) return undefined;
  const [suffix, tablespace] = /^(?:|-wal|-tbs-(.+))$/.exec(claim.name.slice(instance.length)) ?? [];
  if (suffix === undefined) return undefined;
  const role =
    tablespace === undefined
      ? { [CLAIM_ROLE]: suffix === "" ? "PG_DATA" : "PG_WAL" }
      : { [CLAIM_ROLE]: "PG_TABLESPACE", "cnpg.io/tablespaceName": tablespace };
  const labels = {
    "cnpg.io/cluster": cluster.name,
    [INSTANCE]: instance,
    [INSTANCE_ROLE]: "primary",
    ...role,
  };
  const annotations = { "cnpg.io/nodeSerial": serial, "cnpg.io/pvcStatus": "ready" };
  const spec = {
    storageClassName: STORAGE_CLASS,
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "1Mi" } },
  };
  return {
    namespace: { labels: {}, annotations: {} },
    claim: { metadata: { ...claim, labels, annotations }, spec },
  };
}
