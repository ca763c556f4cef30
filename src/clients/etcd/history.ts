import { boltBucket } from "./bolt.ts";
import { Message } from "./protobuf.ts";

/** Where Kubernetes keeps its objects in etcd. */
export const REGISTRY = "/registry/";

/** The state of a key at one revision. */
export interface KeyState {
  readonly value: Buffer;
  /** The revisions at which the key was created and last modified. */
  readonly created: bigint;
  readonly modified: bigint;
}

export type Keys = ReadonlyMap<string, KeyState>;

/** All writes that an etcd database still holds, in their order. */
export class EtcdHistory {
  /** The latest revision. */
  readonly revision: bigint;
  readonly #writes: readonly Write[];

  /**
   * @param database without the trailing hash
   * @throws RangeError if this is not an etcd database
   */
  constructor(database: Buffer) {
    this.#writes = [...boltBucket(database, "key")].map(({ key, value }) => parseWrite(key, value));
    this.revision = this.#writes.at(-1)?.revision ?? 0n;
  }

  /** The number of Kubernetes objects at the latest revision. */
  get objects(): number {
    return [...this.keysAt().keys()].filter((key) => key.startsWith(REGISTRY)).length;
  }

  /** The keys at a revision (default: the latest). Compacted revisions are not accurate. */
  keysAt(revision: bigint = this.revision): Keys {
    const keys = new Map<string, KeyState>();
    for (const { revision: written, key, state } of this.#writes) {
      if (written > revision) break;
      if (state === undefined) keys.delete(key);
      else keys.set(key, state);
    }
    return keys;
  }
}

interface Write {
  readonly revision: bigint;
  readonly key: string;
  /** Undefined: deleted. */
  readonly state: { readonly value: Buffer; readonly created: bigint; readonly modified: bigint } | undefined;
}

/** Revision (8 bytes), `_`, place within it (8 bytes), and `t` for a deletion. Source: etcd, server/storage/mvcc. */
const TOMBSTONE_LENGTH = 18;

function parseWrite(id: Buffer, record: Buffer): Write {
  const fields = new Message(record);
  const key = fields.text(FIELD.key);
  const deleted = id.byteLength === TOMBSTONE_LENGTH;
  return {
    revision: id.readBigUInt64BE(0),
    key,
    state: deleted
      ? undefined
      : {
          value: fields.bytes(FIELD.value),
          created: fields.number(FIELD.created),
          modified: fields.number(FIELD.modified),
        },
  };
}

/** The field numbers of mvccpb.KeyValue. */
const FIELD = { key: 1, created: 2, modified: 3, value: 5 } as const;
