import { runStep } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { OWN_LABELS, ownSecret } from "../../clients/kubernetes/castle-secrets.ts";
import { decodeSecret, Secrets } from "../../clients/kubernetes/model/core.ts";
import { tryFind } from "../../clients/kubernetes/model/read.ts";
import type { KubernetesObject } from "../../clients/kubernetes/object.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import { SOPS_SECRET } from "../../manifests/platform/flux-sync.ts";
import { generateKey } from "../../clients/secrets/age.ts";
import { includesKey, joinKeys, readFormerKeys } from "../../clients/secrets/former-keys.ts";
import { addOwnKeys, findKeys, OWN_KEYS, readOwnKeys } from "../../clients/secrets/own-keys.ts";
import { SOPS_KEY } from "../../clients/secrets/sops.ts";
import { Secret } from "../../support/secret.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { queryRunningCluster } from "../infrastructure/cluster-access.ts";

/** Name in the secret store → entry in the Secret. */
export const SOPS_ENTRIES = { [SOPS_KEY]: "castle.agekey", [OWN_KEYS]: "castle-own.agekey" } as const;

export type KeysRun = Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal" | "report">;

/** The Secret with the age keys that Flux decrypts with. */
export async function buildSopsSecret(store: CastleRun["store"]): Promise<KubernetesObject> {
  const [identity, own] = await Promise.all([ensureSopsIdentity(store), readOwnKeys(store)]);
  const place = { namespace: FLUX_NAMESPACE, name: SOPS_SECRET };
  const secret = ownSecret(place, {
    [SOPS_ENTRIES[SOPS_KEY]]: identity.reveal(),
    ...(own.length === 0 ? {} : { [SOPS_ENTRIES[OWN_KEYS]]: joinKeys(own).reveal() }),
  });
  const metadata = {
    ...place,
    // Flux tries a new key immediately.
    labels: { ...OWN_LABELS, "reconcile.fluxcd.io/watch": "Enabled" },
    // Many Flux trees contain a Secret of this name, which must not replace or delete these keys.
    annotations: {
      "kustomize.toolkit.fluxcd.io/prune": "disabled",
      "kustomize.toolkit.fluxcd.io/ssa": "merge",
    },
  };
  return { ...secret, metadata };
}

/** The age identity that decrypts files in Git; created once for each cluster. */
async function ensureSopsIdentity(store: CastleRun["store"]): Promise<Secret> {
  const saved = await store.get(SOPS_KEY);
  if (saved !== undefined) return saved;
  const created = await generateKey();
  await store.put({ [SOPS_KEY]: created });
  return created;
}

/** Saves the age keys that the user added to the Secret, which would be lost with the cluster. */
export async function saveClusterKeys(run: KeysRun): Promise<void> {
  if (run.castle.gitops === undefined) return;
  const entries = await queryRunningCluster(run, (api, signal) => readFluxSecret(api, SOPS_SECRET, signal));
  const keys = Object.entries(entries ?? {}).flatMap(([name, text]) =>
    name.endsWith(".agekey") ? findKeys(text) : [],
  );
  // A restored etcd has the keys from the time of its backup.
  const former = keys.length === 0 ? [] : await readFormerKeys(run.store, "former-sops-keys");
  await saveOwnKeys(
    run,
    keys.filter((key) => !includesKey(former, key)),
  );
}

/** Reports the keys that are new in the store. */
export async function saveOwnKeys(
  { store, report }: Pick<CastleRun, "store" | "report">,
  keys: readonly Secret[],
): Promise<void> {
  const added = keys.length === 0 ? [] : await addOwnKeys(store, keys);
  if (added.length === 0) return;
  const step = { id: "sops-keys", title: "Your SOPS keys saved in the secret store" };
  await runStep(report, step, () => Promise.resolve({ detail: added.join(", ") }));
}

/** The entries of a Secret in flux-system, as text. */
export async function readFluxSecret(
  api: KubernetesApi,
  name: string,
  signal: AbortSignal,
): Promise<Readonly<Record<string, string>> | undefined> {
  const secret = await tryFind(api, Secrets, { namespace: FLUX_NAMESPACE, name, signal });
  return secret && decodeSecret(secret);
}
