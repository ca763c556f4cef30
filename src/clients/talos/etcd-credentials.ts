import type { Secret } from "../../support/secret.ts";
import { DAY_MS } from "../../support/units.ts";
import { readAuthority } from "./authorities.ts";
import { issueCredentials } from "./client-certificate.ts";
import type { Credentials } from "./talosconfig.ts";

/**
 * A client certificate for etcd itself, signed by its authority, as Talos makes them for its own use.
 * @param bundle the cluster's secrets, as `talosctl gen secrets` wrote them
 * @throws CastleError talos/malformed
 */
export async function createEtcdCredentials(bundle: Secret, now: Date): Promise<Credentials> {
  const expires = new Date(now.getTime() + DAY_MS);
  return issueCredentials(readAuthority(bundle, "etcd"), { group: "os:admin", now, expires });
}

/** Credentials for the Talos API that can only read etcd's status and snapshots. Valid for as long as the Talos CA. */
export async function createSnapshotCredentials(bundle: Secret, now: Date): Promise<Credentials> {
  const expires = new Date(now.getTime() + 10 * 365 * DAY_MS);
  return issueCredentials(readAuthority(bundle, "talos"), { group: "os:etcd:backup", now, expires });
}
