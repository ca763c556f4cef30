import { describeBackupAges } from "../../cluster/backup/loss/backup-ages.ts";
import { mergeVolumeLists, recallVolumes } from "../../cluster/backup/loss/volume-record.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import { findInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { queryRunningCluster } from "../../cluster/infrastructure/cluster-access.ts";
import { locateVolumes } from "../../cluster/volumes/locations.ts";
import { getLab } from "../../spec/lab.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";

interface Removal {
  readonly lab: string;
  readonly file: string;
  readonly deleteVolumes: boolean;
}

/** The age of each lost claim's newest backup. Empty unless the file describes a cluster in this lab. */
export async function describeLostClaims(
  host: HostContext,
  { lab, file, deleteVolumes }: Removal,
): Promise<readonly string[]> {
  const context = await loadCastle({ ...host, report: () => undefined }, file).catch(ignoreFailure);
  if (context === undefined || getLab(context.castle)?.lab !== lab) return [];
  const query = async () => {
    const infrastructure = await findInfrastructure(context);
    const store = openSecretStore(context);
    return infrastructure && queryRunningCluster({ ...context, infrastructure, store }, locateVolumes);
  };
  const volumes = (await query().catch(ignoreFailure)) ?? mergeVolumeLists(await recallVolumes(context));
  const lost = volumes.filter(({ place }) => place === "nodes" || (place === "data-disk" && deleteVolumes));
  return describeBackupAges(
    context,
    lost.map(({ claim }) => claim),
  );
}
