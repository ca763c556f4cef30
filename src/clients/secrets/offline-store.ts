import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { createLimiter } from "../../support/limiter.ts";
import { type KeptSecret, type SecretStore, type SecretValues, readAllSecrets } from "./store.ts";
import { type SecretName, formerName } from "../../formats/secrets/names.ts";
import type { FileStore } from "./encrypted-file.ts";
import { isOutage } from "./infisical-failure.ts";
import { resolvePending } from "./pending.ts";

export interface OfflineStoreOptions {
  /** The store that may be temporarily unavailable. */
  readonly remote: SecretStore;
  /** An encrypted local copy of the remote store's last known contents. */
  readonly copy: SecretStore;
  /** Encrypted local secrets that have not been written to the remote store yet. */
  readonly waiting: FileStore;
  /** Given if the remote store did not answer a moment ago: it is not called again. */
  readonly offlineError?: CastleError | undefined;
  /** The store that was used before castle.yaml specified the remote one; read-only. */
  readonly earlier?: SecretStore | undefined;
  /** A backup has the Talos secrets, so a server that fails to store them does not stop the run. */
  readonly isRestore?: boolean;
  /**
   * Called once when castle falls back to the local copy because the remote store does not respond, rejects writes, or
   * has lost the cluster's secrets. Without it, a secret that is also missing locally is an error.
   */
  readonly onOffline?: ((why: CastleError, found: UnusableRemote["kind"]) => void) | undefined;
  /** Without `onOffline`: called when a write is queued, or Talos secrets are read that the store has rejected. */
  readonly onQueued?: ((why: CastleError) => void) | undefined;
}

/** The state of the remote store; checked once a run, because every timeout costs seconds. */
type RemoteState = { readonly kind: "open"; readonly caughtUp: readonly string[] } | UnusableRemote;
interface UnusableRemote {
  /** `emptied`: the remote store is empty, although the cluster's secrets exist locally. */
  readonly kind: "away" | "read-only" | "emptied";
  readonly why: CastleError;
}

const IDENTITY = "talos-secrets";
/** Generated only once: without them, disks, volume backups and the user's encrypted files in Git cannot be decrypted. */
const KEYS = ["disk-key", "sops-age-key", "sops-own-keys", "volumes-key"] as const;

/**
 * A store that tolerates an offline server: the cluster is still created, and pending secrets are stored later. If the
 * cluster's secrets exist locally, they are never regenerated because the server lost them.
 */
export function offlineStore(parts: OfflineStoreOptions): SecretStore {
  const { remote, copy, waiting, earlier, isRestore = false, onOffline, onQueued } = parts;
  let looking: Promise<RemoteState> | undefined;
  let found: RemoteState | undefined;
  let isReported = false;
  const enqueue = createLimiter(1);

  /** Used only if this cluster has never used the remote store. */
  const former = async () => ((await copy.get(IDENTITY)) === undefined ? earlier : undefined);
  const readLocal = async (name: SecretName) =>
    (await waiting.get(name)) ?? (await copy.get(name)) ?? (await (await former())?.get(name));
  const readAllLocal = async (): Promise<SecretValues> => {
    const before = await former();
    return {
      ...(before === undefined ? {} : await readAllSecrets(before)),
      ...(await readAllSecrets(copy)),
      ...(await readAllSecrets(waiting)),
    };
  };
  const reportOnce = ({ why, kind }: UnusableRemote): void => {
    if (!isReported) onOffline?.(why, kind);
    isReported = true;
  };
  const withWaiting = async (error: CastleError): Promise<CastleError> => {
    const names = (await waiting.list()).map(({ name }) => name);
    if (names.length === 0) return error;
    const { code, message, hint, details } = error;
    return new CastleError(code, {
      message: `${message}. Not written yet, and stored encrypted in ${waiting.description}: ${names.join(", ")}`,
      ...(hint === undefined ? {} : { hint }),
      cause: error,
      details: { ...details, waiting: names },
    });
  };

  const checkRemote = async (): Promise<RemoteState> => {
    if (parts.offlineError !== undefined) return { kind: "away", why: parts.offlineError };
    let remoteIdentity;
    try {
      remoteIdentity = await remote.get(IDENTITY);
    } catch (error) {
      if (!isTemporary(error)) throw error;
      return { kind: "away", why: error };
    }
    if (remoteIdentity === undefined) {
      const known = (await copy.get(IDENTITY)) ?? (await earlier?.get(IDENTITY));
      if (known === undefined) return catchUp();
      return { kind: "emptied", why: emptiedError(remote, Object.keys(await readAllLocal())) };
    }
    const localIdentity = (await waiting.get(IDENTITY)) ?? (await copy.get(IDENTITY));
    if (localIdentity !== undefined && localIdentity.reveal() !== remoteIdentity.reveal()) {
      // Two clusters that were created independently with the same name must not mix their secrets.
      const name = formerName(localIdentity);
      if ((await remote.get(name))?.reveal() !== localIdentity.reveal()) throw conflictError(parts);
      await copy.put({ [name]: localIdentity, [IDENTITY]: remoteIdentity });
    }
    return catchUp();
  };
  const catchUp = async (): Promise<RemoteState> => {
    const held = new Set((await remote.list()).map(({ name }) => name));
    const lost = KEYS.filter((name) => !held.has(name));
    // A move from the earlier store may have been killed after the Talos secrets.
    const moved = await (await former())?.get(IDENTITY).catch(ignoreFailure);
    const isMoved = moved !== undefined && moved.reveal() === (await remote.get(IDENTITY))?.reveal();
    const source = isMoved ? earlier : undefined;
    const read = async (name: SecretName) => (await copy.get(name)) ?? source?.get(name);
    const restored = await Promise.all(lost.map(async (name) => [name, await read(name)] as const));
    const values: SecretValues = {
      ...Object.fromEntries(restored.filter(([, value]) => value !== undefined)),
      ...(await resolvePending(parts)),
    };
    // During an outage, a key that the copy lacks would be generated again.
    for (const name of KEYS) {
      if (held.has(name) && values[name] === undefined && (await copy.get(name)) === undefined)
        await copy.put({ [name]: await remote.get(name) });
    }
    return upload(values);
  };
  /**
   * Queues what the store does not accept, because its readable secrets are still of use.
   * @param isNew the store gets its first identity. If that is not stored, this fails, and queues nothing
   */
  const upload = async (values: SecretValues, isNew = false): Promise<RemoteState> => {
    const names = Object.keys(values).toSorted();
    if (names.length === 0) return { kind: "open", caughtUp: [] };
    const why = await remote.put(values).catch((error: unknown) => {
      if (isRefusal(error) || isTemporary(error)) return error;
      throw error;
    });
    const unwritten = why === undefined ? [] : [why.details["unwritten"] ?? names].flat();
    if (isNew && unwritten.includes(IDENTITY) && (isRefusal(why) || !isRestore)) throw why;
    const select = (isQueued: boolean) =>
      Object.fromEntries(Object.entries(values).filter(([name]) => unwritten.includes(name) === isQueued));
    await waiting.put(select(true));
    await copy.put(select(false));
    await waiting.remove(Object.keys(select(false)));
    return why === undefined ? { kind: "open", caughtUp: names } : { kind: "read-only", why };
  };
  const remoteState = async (): Promise<RemoteState> => {
    looking ??= checkRemote().then((first) => (found = first));
    return found ?? looking;
  };

  const put = async (values: SecretValues): Promise<void> => {
    let now = await remoteState();
    const isNew = values[IDENTITY] !== undefined && (await readLocal(IDENTITY)) === undefined;
    // A server with a read-only database already fails the login, with 500. A proxy reports an outage with 502 to 504.
    if (isNew && !isRestore && now.kind === "away" && Number(now.why.details["status"]) <= 500) throw now.why;
    if (now.kind === "open" || (now.kind === "read-only" && (isNew || !isOutage(now.why)))) {
      // With the queue, because a new key must not overtake the queued copy of the old one.
      const queued = now.kind === "open" ? {} : await resolvePending(parts);
      const next = await upload({ ...queued, ...values }, isNew);
      if (now.kind !== "open" || next.kind !== "open") found = next;
      if (next.kind === "open") return;
      const isRefused = isRefusal(next.why) && (await waiting.list()).some(({ name }) => name in values);
      if (isRefused && onOffline === undefined) throw await withWaiting(next.why);
      now = next;
    } else await waiting.put(values);
    reportOnce(now);
    onQueued?.(now.why);
  };
  return {
    get description() {
      return `${remote.description}${found === undefined ? "" : describeState(found)}`;
    },
    get: async (name) => {
      const now = await remoteState();
      switch (now.kind) {
        case "open":
        case "read-only": {
          if (now.kind === "read-only") reportOnce(now);
          const pending = await waiting.get(name);
          if (pending !== undefined && name === IDENTITY && now.kind === "read-only") onQueued?.(now.why);
          if (pending !== undefined) return pending;
          const value = await remote.get(name);
          if (value !== undefined) await copy.put({ [name]: value });
          return value;
        }
        case "emptied":
          // A caller that makes machines with a secret gets the remote one first.
          if (name === IDENTITY && onOffline !== undefined) throw now.why;
          reportOnce(now);
          return readLocal(name);
        case "away": {
          const value = await readLocal(name);
          if (value !== undefined) {
            reportOnce(now);
            return value;
          }
          // A lockout suggests wrong credentials, so do not create a cluster.
          const isUnknown = now.why.code === "secrets/refused" && (await readLocal(IDENTITY)) === undefined;
          if (onOffline === undefined || isUnknown) throw now.why;
          reportOnce(now);
          return undefined;
        }
        default:
          return now satisfies never;
      }
    },
    put: (values) => enqueue(() => put(values)),
    list: async () => {
      const now = await remoteState();
      if (now.kind === "open") return remote.list();
      reportOnce(now);
      const pending = await waiting.list();
      switch (now.kind) {
        case "read-only":
          return merge(await remote.list(), pending);
        case "away": {
          const known = merge(await copy.list(), pending);
          if (known.length === 0 && onOffline === undefined) throw now.why;
          return known;
        }
        case "emptied":
          return merge([], [...((await (await former())?.list()) ?? []), ...(await copy.list()), ...pending]);
        default:
          return now satisfies never;
      }
    },
    sync: async () => {
      // An emptied store gets all of the cluster's secrets back.
      if ((await remoteState()).kind === "emptied") found = await upload(await readAllLocal(), true);
      const now = await remoteState();
      if (now.kind === "open") return now.caughtUp;
      throw await withWaiting(now.why);
    },
  };
}

/** The store does not respond, or an identity is locked for some minutes. */
function isTemporary(error: unknown): error is CastleError {
  if (!(error instanceof CastleError)) return false;
  return error.code === "secrets/unreachable" || error.details["locked"] === true;
}

function isRefusal(error: unknown): error is CastleError {
  return error instanceof CastleError && error.code === "secrets/refused";
}

function describeState(state: RemoteState): string {
  if (state.kind === "open") return "";
  if (state.kind === "read-only") return " (currently rejecting changes)";
  if (state.kind === "emptied") return " (has no secrets for this cluster; using the local copy)";
  return state.why.details["status"] === undefined ? " (not responding)" : " (currently unusable)";
}

/** A pending secret overrides the stored one with the same name. */
function merge(kept: readonly KeptSecret[], pending: readonly KeptSecret[]): readonly KeptSecret[] {
  const all = new Map(kept.map((secret) => [secret.name, secret]));
  for (const secret of pending) all.set(secret.name, { ...secret, pending: true });
  return [...all.values()].sort((one, other) => one.name.localeCompare(other.name));
}

function emptiedError({ description }: SecretStore, names: readonly string[]): CastleError {
  return new CastleError("secrets/missing", {
    message: `${description} has no secrets for this cluster, but this machine does: ${names.toSorted().join(", ")}. No new secrets are generated`,
    hint: "if they are stored elsewhere, correct secrets in castle.yaml; otherwise castle secrets sync writes them there",
    details: { store: description, here: names },
  });
}

function conflictError({ remote, copy, waiting }: OfflineStoreOptions): CastleError {
  return new CastleError("secrets/conflict", {
    message: `${remote.description} holds the Talos secrets of another cluster with the same name; nothing was overwritten`,
    hint: `if this cluster's secrets are stored elsewhere, correct secrets in castle.yaml; to keep both clusters, rename one; if the cluster known to this machine no longer exists, move ${copy.description} and ${waiting.description} to another folder; if the other one no longer exists, rename its folder in the store, then run castle secrets sync`,
  });
}
