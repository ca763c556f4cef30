import { basename } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { homeOf } from "../../formats/home/paths.ts";
import type { Infrastructure } from "../infrastructure/infrastructure.ts";
import { readGeneration } from "../infrastructure/generation.ts";
import { assertFileNotNewer, assertGenerationCurrent } from "../infrastructure/outdated-secrets.ts";
import { findRotated } from "../backup/files/restorable.ts";
import { findUnknownVersions, type History, type FoundVersion } from "../../clients/secrets/history.ts";
import { assertNoConflicts } from "../../clients/secrets/merge.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { EMPTY, listChanged } from "../../clients/secrets/version.ts";
import { identifyVersion, type Version } from "../../formats/secrets/store-file.ts";
import type { Castle } from "../../spec/castle.ts";
import { parsePlaceholder } from "../../spec/values.ts";
import { abortAfter } from "../../support/abort-after.ts";
import type { CastleContext } from "../context/context.ts";
import { findInfrastructure } from "../hypervisor/infrastructure.ts";
import { createSearch, openBackupHistory, openLocalHistory, warnOfHistory } from "./secret-history.ts";
import { loadUserIdentity, openSecretStore, openStoreFile } from "./secret-store.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { interruptible } from "../../support/interruptible.ts";
import { quoteForShell } from "../../support/quote.ts";

/** Milliseconds, for the commands that also work without the hypervisor. */
export const HYPERVISOR_TIMEOUT_MS = 3_000;

const fetched = new WeakSet<object>();

/**
 * The guard for a command that does not use `runChange`. Call it before the store is opened.
 * @throws CastleError secrets/conflict, secrets/outdated, talos/secrets-outdated
 */
export async function checkSecrets(context: CastleContext, options: GuardOptions = {}): Promise<void> {
  await fetchSecrets(context);
  await compareSecrets(context, options);
}

/** The same without the fetch. */
export async function compareSecrets(context: CastleContext, options: GuardOptions = {}): Promise<void> {
  await assertSecretsCurrent(context, {
    infrastructure: await findInfrastructure(context),
    isBrief: true,
    ...options,
  });
}

/** Warns of an outdated store instead of failing. With such a store, a healthy cluster can look unhealthy. */
export async function warnIfOutdated(context: CastleContext): Promise<void> {
  try {
    await compareSecrets(context);
  } catch (error) {
    if (!isFailure(error)) throw error;
    context.report({ type: "warning", message: error.message, hint: error.hint ?? "castle secrets" });
  }
}

/**
 * Gets the versions that other computers have saved in the backup location, once for each command. Like `git fetch`, it
 * changes nothing in the checkout.
 * @throws CastleError secrets/conflict, secrets/identity, secrets/outdated
 */
export async function fetchSecrets(context: CastleContext, place?: string): Promise<void> {
  const { castle, report } = context;
  const file = openStoreFile(context);
  if (fetched.has(context.restored ?? castle)) return;
  fetched.add(context.restored ?? castle);
  if (file === undefined) return assertBackupCurrent(context, place);
  const before = await file.inspect();
  const lists = [...new Set([place, undefined])].map((one) =>
    findRemoteVersions(context, before.version, one),
  );
  const found = (await Promise.all(lists)).flat();
  const local = openLocalHistory(context);
  // The store has merged the others, and skipped those that the identity does not open.
  await readUnknownVersions(context, before.version, local);
  for (const { name, armored } of found) {
    await local.write(name, armored).catch((cause: Error) => {
      const message = `${file.description} is outdated, and the newer version cannot be saved: ${cause.message}`;
      throw new CastleError("secrets/outdated", { message, hint: "castle secrets recover" });
    });
  }
  const after = (found.length === 0 ? undefined : await openStoreFile(context)?.inspect()) ?? before;
  // Only the Talos secrets show that a version which the identity does not open belongs to this cluster.
  if (found.length > 0 && before.version.entries["talos-secrets"] === undefined)
    await findRemoteVersions(context, after.version, place);
  assertNoConflicts(file.description, after.conflicts);
  assertValuesCurrent(castle, file.description, listChanged(before.version, after.version));
  const { stored, outdated } = after;
  if (stored.length === 0 || outdated.length === 0) return;
  const [name, entries] = [
    basename(file.description),
    outdated.filter((one) => !/^(former|begun)-/.test(one)),
  ];
  report({
    type: "warning",
    message: `${name} ${stored.length > 1 ? "had a merge conflict" : "was outdated"}, so castle uses the newest known ${entries.join(", ") || "version"}`,
    hint: `run castle secrets recover, and commit ${name}. castle secrets history lists all versions`,
  });
}

/** The versions in the backup location that this one does not include. @throws CastleError secrets/identity */
export async function findRemoteVersions(
  context: CastleContext,
  version: Version,
  place?: string,
): Promise<readonly FoundVersion[]> {
  const history = await openBackupHistory(context, version, place);
  return history === undefined ? [] : readUnknownVersions(context, version, history);
}

async function readUnknownVersions(context: CastleContext, version: Version, history: History) {
  const search = createSearch(context, [version], () => loadUserIdentity(context, history.description));
  // age does not show who wrote a file. Only one with the current Talos secrets comes from an operator.
  const bundle = version.entries["talos-secrets"]?.value;
  const bundles = bundle === undefined ? search.bundles : [bundle];
  const result = await findUnknownVersions(history, { ...search, bundles }).catch((error: unknown) =>
    // Many shells have no S3 key. A command that changes the store reports that.
    isFailure(error) && error.details["lacksKey"] === true
      ? undefined
      : warnOfHistory(context, history, error),
  );
  for (const { name } of result?.locked.filter(({ isDamaged }) => isDamaged) ?? []) {
    const hint = "delete it, and run castle secrets sync on the computer that has written it";
    context.report({ type: "warning", message: `${history.description}/${name} is damaged`, hint });
  }
  const locked = result?.locked.find(({ isDamaged }) => !isDamaged);
  if (locked === undefined) return result?.found ?? [];
  throw new CastleError("secrets/identity", {
    message: `This computer's secrets are outdated, and its age identity does not open the version of ${locked.at} in ${history.description}`,
    hint: 'copy the identity file from the computer that ran castle rotate age-identity; if it is lost, see "If the newer secrets are lost" in docs/tasks/recover-secrets.md',
  });
}

/** If Infisical has lost the secrets, a restore would give the cluster those of its backup. */
async function assertBackupCurrent(context: CastleContext, place: string | undefined): Promise<void> {
  const { restored } = context;
  if (restored === undefined || (await openSecretStore(context, () => {}).get("talos-secrets")) !== undefined)
    return;
  const own = Number(restored.secrets.get("generation")?.reveal() ?? 0);
  const found = await findRemoteVersions(context, EMPTY, place);
  const newer = found.find(({ version }) => Number(version.entries["generation"]?.value) > own);
  if (newer === undefined) return;
  throw new CastleError("secrets/outdated", {
    message:
      "Infisical has no secrets of this cluster, and those in the backup were rotated after it was taken",
    hint: `castle secrets recover ${identifyVersion(newer.version)}${place === undefined ? "" : ` --from ${quoteForShell(place)}`}`,
  });
}

/** castle.yaml was read before the fetch. */
function assertValuesCurrent({ files }: Castle, path: string, changed: readonly string[]): void {
  const used = [...(files ?? [])].flatMap(([placeholder, { isFromEnvironment, locked }]) =>
    isFromEnvironment || locked !== undefined ? [] : `value-${parsePlaceholder(placeholder)?.name}`,
  );
  const stale = used.filter((name) => changed.includes(name));
  if (stale.length === 0) return;
  throw new CastleError("secrets/outdated", {
    message: `${path} is outdated: another computer has changed ${stale.join(", ")}`,
    hint: "run castle secrets recover, and commit the file",
  });
}

interface GuardOptions {
  /** Undefined: the lab is not running. */
  readonly infrastructure?: Infrastructure | undefined;
  readonly store?: SecretStore | undefined;
  /** The command works without the hypervisor, so it does not wait long for it. */
  readonly isBrief?: boolean;
  /** A store without a talosconfig has just got its secrets from the nodes. */
  readonly isAdopting?: boolean;
  /** The command works on nodes that refuse the credentials, so only a known rotation stops it. */
  readonly needsNoNodes?: boolean | undefined;
}

/**
 * Compares the secret store with the hypervisor's record of the last rotation, the nodes, and the cluster's home.
 * Changes nothing.
 * @throws CastleError secrets/outdated, talos/secrets-outdated
 */
export async function assertSecretsCurrent(
  context: CastleContext,
  {
    infrastructure,
    store = openSecretStore(context, () => {}),
    isBrief,
    isAdopting,
    needsNoNodes,
  }: GuardOptions,
): Promise<void> {
  const { castle, folder, signal } = context;
  const effective = await addRestored(context, store, isAdopting);
  if (effective === undefined) return;
  if (infrastructure !== undefined) {
    const run = { castle, infrastructure, signal, store: effective };
    const until = isBrief ? abortAfter(signal, HYPERVISOR_TIMEOUT_MS) : signal;
    const [recorded, accepted] = await Promise.allSettled([
      interruptible(until, assertGenerationCurrent({ ...run, signal: until })),
      // On demand, because the Talos client takes long to load.
      needsNoNodes !== true &&
        import("../infrastructure/outdated-on-nodes.ts").then(({ assertNodesAccept }) =>
          assertNodesAccept(run),
        ),
    ]);
    if (recorded.status === "rejected") {
      // A change takes its lock on the hypervisor first, so it reports the hypervisor's failure before any other.
      const isFirst = !isBrief && accepted.status === "rejected";
      const isUnknown = recorded.reason instanceof CastleError && !recorded.reason.code.endsWith("outdated");
      if (isFirst || !isUnknown || signal.aborted) throw recorded.reason;
    }
    if (accepted.status === "rejected") throw accepted.reason;
    if (accepted.value) return;
  }
  if (effective !== store) return;
  for (const kind of ["talosconfig", "kubeconfig"] as const)
    await assertFileNotNewer(store, kind, homeOf(folder, castle.name)[kind]);
}

/**
 * The secrets that the command will use: a restore takes those of its backup if they are newer.
 * @returns undefined if there is nothing to compare, or if the command itself will report the store's error
 */
async function addRestored({ restored }: CastleContext, store: SecretStore, isAdopting = false) {
  const needed: readonly SecretName[] = isAdopting ? ["talos-secrets", "talosconfig"] : ["talos-secrets"];
  const values = await Promise.all(needed.map((name) => store.get(name).catch(ignoreFailure)));
  const isInUse = !values.includes(undefined);
  if (restored === undefined) return isInUse ? store : undefined;
  const backup = {
    description: "The backup",
    get: (name: SecretName) => Promise.resolve(restored.secrets.get(name)),
  };
  const isNewer =
    !isInUse ||
    (await findRotated(store, restored.secrets)) === "backup" ||
    (await readGeneration(backup)) > (await readGeneration(store));
  return isNewer ? backup : store;
}
