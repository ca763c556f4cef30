import { Leases } from "../../../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../../../clients/kubernetes/model/kind.ts";
import { type Api, find, get } from "../../../../clients/kubernetes/model/read.ts";
import { createObject, patchObject } from "../../../../clients/kubernetes/model/write.ts";
import { tryPoll } from "../../../../support/poll.ts";
import { lockedError } from "../backup-lock.ts";
import { STORAGE_NAMESPACE } from "../../../../manifests/platform/storage/layout.ts";

const KEY = { namespace: STORAGE_NAMESPACE, name: "backup" };
const RENEW_INTERVAL_MS = 4_000;
const EXPIRY_MS = 20_000;

/**
 * Excludes other backups of a cluster that may have no data disk to lock. A Lease has expired if it is not renewed while
 * it is watched, so no clocks are compared.
 * @throws CastleError backup/locked
 */
export async function withBackupLease<T>(api: Api, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  const path = objectPath(Leases, KEY);
  const readVersion = async () => (await find(api, Leases, { ...KEY, signal }))?.metadata.resourceVersion;
  const resourceVersion = await readVersion();
  if (resourceVersion !== undefined) {
    await tryPoll(async () => (await readVersion()) !== resourceVersion || undefined, {
      interval: 1_000,
      timeout: EXPIRY_MS,
      signal,
    });
    await api.call({ method: "DELETE", path, body: { preconditions: { resourceVersion } }, signal });
  }
  if (!(await createObject(api, Leases, { metadata: KEY }, signal))) throw lockedError();
  const { uid } = (await get(api, Leases, { ...KEY, signal })).metadata;
  const renew = () =>
    patchObject(
      api,
      Leases,
      { ...KEY, signal },
      { metadata: { uid }, spec: { renewTime: new Date().toISOString().replace("Z", "000Z") } },
    );
  const renewing = setInterval(() => void Promise.allSettled([renew()]), RENEW_INTERVAL_MS);
  try {
    return await work();
  } finally {
    clearInterval(renewing);
    const body = { preconditions: { uid } };
    await Promise.allSettled([
      api.call({ method: "DELETE", path, body, signal: AbortSignal.timeout(EXPIRY_MS) }),
    ]);
  }
}
