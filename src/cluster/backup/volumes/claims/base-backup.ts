import { createInterface } from "node:readline";
import type { HeldVolume } from "../../../../formats/backup/contents.ts";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../../clients/kubernetes/api.ts";
import { formatId, isReady } from "../../../../clients/kubernetes/model/meta.ts";
import { type Pod, Pods } from "../../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../../clients/kubernetes/model/read.ts";
import { openExec } from "../../../../clients/kubernetes/pod-exec.ts";
import { quoteMessage } from "../../../../support/quote.ts";
import { findHook } from "../backup-hooks.ts";
import { isOnDataDisk } from "../../../volumes/foreign.ts";
import { volumePath } from "../../../../manifests/platform/storage/layout.ts";
import type { SurveyedClaim } from "../selection.ts";
import { type SnapshotRun, takeSnapshot } from "../take-snapshot.ts";
import { BACKUP_STOP_ANNOTATION } from "../../../../formats/kubernetes-keys.ts";
import { podFolder } from "./mounts.ts";
import { HOST, type TemporaryPods } from "./temporary-pods.ts";
import { BASE_BACKUP } from "./volume-content.ts";
/* CloudNativePG's labels on its claims and pods. */
export const INSTANCE = "cnpg.io/instanceName";
export const INSTANCE_ROLE = "cnpg.io/instanceRole";
export const CLAIM_ROLE = "cnpg.io/pvcRole";

export interface Database {
  readonly claims: readonly SurveyedClaim[];
  readonly primary: Pod | undefined;
}

/** The CloudNativePG clusters that need a base backup. One without pods, or with hooks, is copied as files. */
export async function listDatabases(
  api: KubernetesApi,
  selected: readonly SurveyedClaim[],
  signal: AbortSignal,
): Promise<readonly Database[]> {
  const names = new Set(selected.flatMap(({ database }) => database ?? []));
  if (names.size === 0) return [];
  const everyPod = await list(api, Pods, { signal });
  const all = everyPod.filter(({ metadata }) => metadata.labels["cnpg.io/podRole"] === "instance");
  const hooked = new Set(everyPod.flatMap((pod) => findHook(pod)?.claims ?? []));
  return [...names].flatMap((name) => {
    const claims = selected.filter(({ database }) => database === name);
    const pods = all.filter(
      ({ metadata }) => `${metadata.namespace}/${metadata.labels["cnpg.io/cluster"]}` === name,
    );
    // While the operator creates or recovers it, its files are no database, and would hide the last good backup.
    if (claims.every(({ request }) => request.metadata.annotations["cnpg.io/pvcStatus"] === "initializing"))
      return { claims, primary: undefined };
    if (pods.length === 0 || claims.some(({ claim }) => hooked.has(claim))) return [];
    if (claims.some(isTablespace) && claims.every(isOnDataDisk)) return [];
    return {
      claims,
      primary: pods.find((pod) => pod.metadata.labels[INSTANCE_ROLE] === "primary" && isReady(pod)),
    };
  });
}

function isTablespace({ request }: SurveyedClaim): boolean {
  return request.metadata.labels[CLAIM_ROLE] === "PG_TABLESPACE";
}

/**
 * Writes to a pipe in the only volume that is an emptyDir in every such pod, so that the data stays on the node. The
 * temporary slot keeps the write-ahead log until the backup has fetched it. The socket refuses replication, so this
 * connects as a replica does.
 */
const WRITE = String.raw`
cd /dev/shm; rm -rf castle-backup; mkdir castle-backup; cd castle-backup; mkfifo -m 600 tar
system=$(psql -U postgres -XAtc 'select system_identifier from pg_control_system()')
exec 4<&0
{ cat <&4; kill -TERM -$$; } >/dev/null 2>&1 &
echo "$(id -u):$(id -g) $system"
exec 3>tar
keys=/controller/certificates
export SOURCE="host=localhost user=streaming_replica sslmode=verify-ca sslrootcert=$keys/server-ca.crt sslcert=$keys/streaming_replica.crt sslkey=$keys/streaming_replica.key"
psql -U postgres -X -o /dev/null -v ON_ERROR_STOP=1 \
  -c "select pg_create_physical_replication_slot('castle_backup_' || pg_backend_pid(), true, true)" \
  -c '\! pg_basebackup -d "$SOURCE" -w -D - -Ft -X fetch -c fast >&3 && : >complete'`;
/** If this fails, restic saves no snapshot. */
const READ = 'cd "$VOLUME/castle-backup" && cat tar && test -e complete';

const KEEPALIVE_INTERVAL_MS = 30_000;
const EXIT_TIMEOUT_MS = 5_000;

/** Stores the primary's base backup under the name of its claim. @throws CastleError volume/failed */
export async function takeBaseBackup(
  run: SnapshotRun,
  pods: TemporaryPods,
  { claims, primary }: Database,
): Promise<HeldVolume> {
  const { api, signal } = run;
  const own = claims.find(({ claim }) => primary !== undefined && claim === formatId(primary));
  const node = primary?.spec.nodeName;
  if (primary === undefined || own === undefined || node === undefined)
    throw failedError("it has no ready primary");
  if (claims.some(isTablespace))
    throw failedError(
      `it has tablespaces; annotate its pods with ${BACKUP_STOP_ANNOTATION}: "true" to copy its files`,
    );
  const { namespace, name } = primary.metadata;
  const [claim, mover] = [{ namespace, name }, await pods.provideMover(node)];
  const exec = await openExec(api, {
    namespace,
    pod: name,
    container: "postgres",
    command: ["sh", "-ec", WRITE],
    signal,
  });
  const keepalive = setInterval(() => exec.stdin.write("\n"), KEEPALIVE_INTERVAL_MS);
  // restic would wait forever for a writer that ended before it opened the pipe.
  const gone = new AbortController();
  exec.finished.then(
    ({ exitCode }) => exitCode === 0 || gone.abort(),
    () => gone.abort(),
  );
  try {
    const line = await createInterface({ input: exec.stdout })[Symbol.asyncIterator]().next();
    if (line.done === true) throw failedError("psql failed");
    const [user = "", system] = line.value.split(" ");
    const source = `${HOST}${podFolder(primary)}/kubernetes.io~empty-dir/shm`;
    const taken = await takeSnapshot(
      { ...run, signal: AbortSignal.any([signal, gone.signal]) },
      { claim, node, via: { pod: mover, bind: { source, target: volumePath(claim), user } } },
      [
        "--stdin-from-command",
        `--stdin-filename=${volumePath(claim)}/${BASE_BACKUP}`,
        "--",
        "sh",
        "-c",
        READ,
      ],
    );
    const covers = claims.flatMap((one) => (one === own ? [] : one.claim));
    return {
      ...taken,
      disk: `postgres-${system}`,
      covers,
      source: { storageClass: own.storageClass, method: "base-backup", user },
    };
  } catch (error) {
    if (signal.aborted || !(error instanceof CastleError) || error.code.startsWith("backup/")) throw error;
    setTimeout(() => exec.close(), EXIT_TIMEOUT_MS).unref();
    const output = (await exec.finished.catch(ignoreFailure))?.stderr ?? "";
    throw failedError(
      quoteMessage(output) || (gone.signal.aborted ? `it was cut off in pod ${name}` : error.message),
    );
  } finally {
    clearInterval(keepalive);
    exec.close();
  }
}

function failedError(reason: string): CastleError {
  return new CastleError("volume/failed", { message: `The base backup of its database failed: ${reason}` });
}
