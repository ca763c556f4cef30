import {
  type Kustomization,
  findReferenced,
  GitRepositories,
  Kustomizations,
} from "../../../clients/flux/model.ts";
import { assessAttempt, isWaitingForDependency, NO_ARTIFACT } from "../../../clients/flux/readiness.ts";
import { normalizeAddress } from "../../../clients/git/address.ts";
import type { RemoteName } from "../../../clients/git/failure.ts";
import { applyObjects } from "../../../clients/kubernetes/apply.ts";
import { formatId } from "../../../clients/kubernetes/model/meta.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { SOPS_SECRET } from "../../../manifests/platform/flux-sync.ts";
import { addFormerKeys, includesKey, joinKeys } from "../../../clients/secrets/former-keys.ts";
import { findKeys, OWN_KEYS, readOwnKeys, removeOwnKeys } from "../../../clients/secrets/own-keys.ts";
import { SOPS_KEY } from "../../../clients/secrets/sops.ts";
import { Secret } from "../../../support/secret.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { withApiRetry } from "../../../cluster/infrastructure/cluster-access.ts";
import { buildSopsSecret } from "../../../cluster/platform/sops-secret.ts";
import {
  fetchSources,
  type FluxRun,
  type FluxSecret,
  listAll,
  patchSecret,
  readSecretsAt,
  reconcileAll,
  retireCredentials,
} from "./objects.ts";

/** The entry that castle adds to the user's own Secrets. */
const ADDED_ENTRY = "castle-rotated.agekey";
const OWN_SECRET = { namespace: FLUX_NAMESPACE, name: SOPS_SECRET };
const DECRYPTION_FAILED = /decrypt|sops data key/i;

type SopsRun = FluxRun & Pick<CastleRun, "store">;

export interface KeyChange {
  readonly from: Secret;
  readonly to: Secret;
}

function listKeyEntries({ entries }: FluxSecret) {
  return Object.entries(entries).flatMap(([name, text]) =>
    name.endsWith(".agekey") ? { name, keys: findKeys(text) } : [],
  );
}

function holdsKey(secret: FluxSecret, key: Secret): boolean {
  return listKeyEntries(secret).some(({ keys }) => includesKey(keys, key));
}

/** Applies the store's keys. @returns all Secrets that Flux decrypts with */
async function applyStoredKeys(run: SopsRun): Promise<readonly FluxSecret[]> {
  const { api, store, signal } = run;
  await store.sync();
  const secret = await buildSopsSecret(store);
  await withApiRetry(run, () => applyObjects(api, [secret], { force: true, signal }));
  const places = (await listAll(run, Kustomizations)).flatMap(
    ({ metadata: { namespace }, spec: { decryption } }) =>
      decryption?.secretRef === undefined ? [] : { namespace, name: decryption.secretRef.name },
  );
  return readSecretsAt(run, [OWN_SECRET, ...places]);
}

/** Makes Flux decrypt with both the old and the new keys. The first change is that of the cluster's key. */
export async function trustKeys(run: SopsRun, changes: readonly [KeyChange, ...KeyChange[]]): Promise<void> {
  const { store } = run;
  const [cluster, ...own] = changes;
  // As one of the user's keys, the old one survives `castle up` and is part of backups.
  await store.put({
    [OWN_KEYS]: joinKeys([
      ...(await readOwnKeys(store)),
      cluster.from,
      ...own.flatMap(({ from, to }) => [from, to]),
    ]),
  });
  await store.put({ [SOPS_KEY]: cluster.to });
  for (const secret of await applyStoredKeys(run)) {
    const missing = changes
      .map(({ from, to }) => [from, to])
      .filter((pair) => pair.some((key) => holdsKey(secret, key)))
      .flatMap((pair) => pair.filter((key) => !holdsKey(secret, key)));
    const keys = joinKeys([...findKeys(secret.entries[ADDED_ENTRY] ?? ""), ...missing]);
    if (missing.length > 0) await patchSecret(run, secret, [[ADDED_ENTRY, keys.reveal()]]);
  }
}

/** @returns notes about the user's Secrets */
export async function dropKeys(
  run: SopsRun,
  changes: readonly [KeyChange, ...KeyChange[]],
): Promise<readonly string[]> {
  const [{ from: retired, to: next }] = changes;
  await retireCredentials(run, SOPS_SECRET, { old: [retired.reveal()], next: next.reveal() });
  const old = changes.map(({ from }) => from);
  await addFormerKeys(run.store, "former-sops-keys", old);
  await removeOwnKeys(run.store, old);
  const notes = [];
  for (const secret of await applyStoredKeys(run)) {
    const entries = listKeyEntries(secret).flatMap(({ name, keys }) => {
      const rest = keys.filter((key) => !includesKey(old, key));
      return rest.length === keys.length
        ? []
        : [[name, rest.length === 0 ? undefined : joinKeys(rest).reveal()] as const];
    });
    await patchSecret(run, secret, entries);
    if (entries.length > 0)
      notes.push(
        `Your Secret ${formatId(secret)} had the old key. If it comes from Git or from bootstrap, replace the key there too`,
      );
  }
  return notes;
}

/** Makes Flux fetch the branch. @returns the Kustomizations that decrypt files from elsewhere, which castle cannot read */
export async function fetchBranch(
  run: FluxRun,
  { url, branch }: RemoteName,
): Promise<readonly Kustomization[]> {
  const sources = (await listAll(run, GitRepositories)).filter(
    ({ spec }) =>
      !spec.suspend && normalizeAddress(spec.url) === normalizeAddress(url) && spec.ref?.branch === branch,
  );
  await fetchSources(run, sources);
  return (await listAll(run, Kustomizations)).filter(
    (one) =>
      one.spec.decryption !== undefined && findReferenced(sources, one, one.spec.sourceRef) === undefined,
  );
}

function isUntried(one: Kustomization): boolean {
  return isWaitingForDependency(one) || NO_ARTIFACT.test(assessAttempt(one).words);
}

export interface DecryptionTrial {
  readonly failed: readonly string[];
  readonly untried: readonly string[];
}

/** Makes Flux run these Kustomizations now. @returns the IDs of those that cannot decrypt, and of those that did not try */
export async function tryDecryption(run: FluxRun, all: readonly Kustomization[]): Promise<DecryptionTrial> {
  const tried = await reconcileAll(
    run,
    Kustomizations,
    all.filter(({ spec }) => !spec.suspend),
  );
  return {
    failed: tried
      .filter(
        (one) => assessAttempt(one).kind === "false" && DECRYPTION_FAILED.test(assessAttempt(one).words),
      )
      .map(formatId),
    untried: [...all.filter(({ spec }) => spec.suspend), ...tried.filter(isUntried)].map(formatId),
  };
}
