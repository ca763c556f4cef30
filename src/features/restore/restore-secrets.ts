import type { BackupContents } from "../../formats/backup/contents.ts";
import { findRotated } from "../../cluster/backup/files/restorable.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { setClientAuthority } from "../../clients/kubernetes/api-clients.ts";
import { withApi } from "../../clients/kubernetes/api.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { localKubeconfig } from "../../cluster/infrastructure/client-config.ts";
import { withApiRetry } from "../../cluster/infrastructure/cluster-access.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { parseClientCertificate } from "../../cluster/infrastructure/saved-credentials.ts";
import { isSecretName } from "../../formats/secrets/names.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import { readGeneration } from "../../cluster/infrastructure/generation.ts";

/** The secrets that change with a CA. */
const ROTATED_NAMES = ["ca-rotation", "talosconfig", "kubeconfig"] as const;
/** Those that any rotation may change. */
const ROTATED_KEYS =
  /^(generation|volumes-key|ca-rotation|talosconfig|kubeconfig)$|^(former|sops|gitops|backup)-/;

/**
 * Writes the secrets that the store lacks. Those that it has are at least as new as the backup's, such as a renewed
 * certificate or a rotated CA, unless the backup shows that the store has missed a rotation.
 * @returns their names
 */
export async function restoreSecrets(
  { store }: Pick<CastleRun, "store">,
  secrets: BackupContents["secrets"],
): Promise<readonly string[]> {
  const rotated = await findRotated(store, secrets);
  // Before the Talos secrets: after an interruption, the old ones show the next run that these are outdated.
  if (rotated === "backup")
    await store.put(Object.fromEntries(ROTATED_NAMES.map((name) => [name, secrets.get(name)])));
  const backup = { get: (name: string) => Promise.resolve(secrets.get(name)) };
  const isBehind = (await readGeneration(backup)) > (await readGeneration(store));
  const lost = await Promise.all(
    [...secrets].map(async ([name, secret]) => {
      // The restored cluster may get another lineage than the backup has.
      if (!isSecretName(name) || name === "backup-lineage") return [];
      const isReplaced = isBehind && ROTATED_KEYS.test(name);
      const isDue =
        name === "talos-secrets" ? rotated !== "store" : isReplaced || (await store.get(name)) === undefined;
      return isDue ? [[name, secret] as const] : [];
    }),
  );
  // A single call, so that a store that belongs to another cluster rejects all secrets along with the Talos secrets.
  await store.put(Object.fromEntries(lost.flat()));
  return lost.flat().map(([name]) => name);
}

/** The restored etcd may list a Kubernetes CA that has been rotated since. */
export async function dropFormerAuthorities(run: CastleRun): Promise<void> {
  const { store, signal } = run;
  const [rotation, kubeconfig] = await Promise.all([store.get("ca-rotation"), store.get("kubeconfig")]);
  if (rotation === undefined || kubeconfig === undefined) return;
  const { authority } = parseClientCertificate("kubeconfig", kubeconfig);
  await withApi(await localKubeconfig(run, kubeconfig), (api) =>
    withApiRetry(run, () => setClientAuthority(api, authority, signal)),
  );
}

/** Connects with the credentials that the store has once its secrets are restored. Changes nothing. */
export async function openNodeClients(
  run: Pick<CastleRun, "infrastructure" | "store">,
  secrets: BackupContents["secrets"],
): Promise<NodeClients> {
  const isOutdated = (await findRotated(run.store, secrets)) === "backup";
  const talosconfig =
    (isOutdated ? undefined : await run.store.get("talosconfig")) ?? secrets.get("talosconfig");
  if (talosconfig !== undefined) return new NodeClients(run, readCredentials(talosconfig));
  throw new CastleError("lifecycle/not-raised", {
    message: `Neither the backup nor ${run.store.description} has credentials for the nodes`,
    hint: "castle backup list shows the other backups",
  });
}
