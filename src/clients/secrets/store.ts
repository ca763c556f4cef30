import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import { type SecretName, isSecretName, formerName } from "../../formats/secrets/names.ts";

export type SecretValues = Readonly<Partial<Record<SecretName, Secret>>>;

export interface KeptSecret {
  readonly name: string;
  /** When it was last written, ISO 8601. */
  readonly kept: string;
  /** Not in the store yet, because that did not answer, or because its file is outdated. */
  readonly pending: boolean;
}

export interface SecretStore {
  /** A display name for the store, such as the file's path. */
  readonly description: string;
  /** @throws CastleError secrets/… */
  get(name: SecretName): Promise<Secret | undefined>;
  /**
   * Stores the values, unless they are unchanged.
   * @throws CastleError secrets/conflict if the store holds another cluster's Talos secrets. After a partial write,
   *   `details.unwritten` has the names that were not stored
   */
  put(values: SecretValues): Promise<void>;
  /** Sorted by name; never a value. */
  list(): Promise<readonly KeptSecret[]>;
  /**
   * Writes pending secrets.
   * @returns their names
   */
  sync(): Promise<readonly string[]>;
  /**
   * Saves an entry's current value in a history that outlasts this checkout.
   * @returns the name under which `castle secrets get` reads it; undefined if there is no such history
   */
  readonly archiveValue?: ((name: SecretName) => Promise<string | undefined>) | undefined;
}

/** The same store with other methods. Its description may change while it is in use. */
export function extendStore(
  store: SecretStore,
  methods: Partial<Pick<SecretStore, "get" | "put" | "archiveValue">>,
): SecretStore {
  return {
    get description() {
      return store.description;
    },
    get: (name) => store.get(name),
    put: (values) => store.put(values),
    list: () => store.list(),
    sync: () => store.sync(),
    archiveValue: store.archiveValue,
    ...methods,
  };
}

/** Everything that a store holds, by its name. */
export async function readAllSecrets(store: SecretStore): Promise<SecretValues> {
  const names = (await store.list()).map(({ name }) => name).filter(isSecretName);
  const values = await Promise.all(names.map(async (name) => [name, await store.get(name)] as const));
  return Object.fromEntries(values);
}

/**
 * The Talos secrets are a cluster's identity. Different ones belong to another cluster, whose secrets must not be mixed
 * with this one's. They may be replaced only if the old ones are saved under their former name, before or in the same
 * write.
 * @param holds what the store has under a name, or is given in the same call
 * @throws CastleError secrets/conflict
 */
export function assertSameCastle(
  description: string,
  kept: string | undefined,
  put: Secret | undefined,
  holds: (name: SecretName) => string | undefined,
): void {
  if (kept === undefined || put === undefined || kept === put.reveal()) return;
  if (holds(formerName(new Secret(kept))) === kept) return;
  throw new CastleError("secrets/conflict", {
    message: `${description} holds the Talos secrets of another cluster with the same name; nothing was overwritten`,
    hint: "rename this cluster in castle.yaml; if the other one no longer exists, rename the file or folder that holds its secrets",
  });
}
