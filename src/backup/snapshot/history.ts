import { boltBucket } from "./bolt.ts";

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

  /** How many of the Kubernetes objects stand in the newest state. */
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
  readonly state: KeyState | undefined;
}

/** Revision (8 bytes), `_`, place within it (8 bytes), and `t` for a deletion. Source: etcd, server/storage/mvcc. */
const TOMBSTONE_LENGTH = 18;

function parseWrite(id: Buffer, record: Buffer): Write {
  const fields = parseFields(record);
  const key = (fields.bytes.get(FIELD.key) ?? Buffer.alloc(0)).toString("utf8");
  const deleted = id.byteLength === TOMBSTONE_LENGTH;
  return {
    revision: id.readBigUInt64BE(0),
    key,
    state: deleted
      ? undefined
      : {
          value: fields.bytes.get(FIELD.value) ?? Buffer.alloc(0),
          created: fields.numbers.get(FIELD.created) ?? 0n,
          modified: fields.numbers.get(FIELD.modified) ?? 0n,
        },
  };
}

/** The field numbers of mvccpb.KeyValue. */
const FIELD = { key: 1, created: 2, modified: 3, value: 5 } as const;
const VARINT = 0;
const BYTES = 2;

function parseFields(record: Buffer) {
  const numbers = new Map<number, bigint>();
  const bytes = new Map<number, Buffer>();
  let at = 0;
  const varint = () => {
    let value = 0n;
    for (let shift = 0n; ; shift += 7n) {
      const byte = record.readUInt8(at);
      at += 1;
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
  };
  while (at < record.byteLength) {
    const tag = Number(varint());
    const [field, kind] = [tag >> 3, tag & 7];
    if (kind === VARINT) {
      numbers.set(field, varint());
    } else if (kind === BYTES) {
      const length = Number(varint());
      bytes.set(field, record.subarray(at, at + length));
      at += length;
    } else {
      throw new RangeError(`an etcd record has a field of an unknown type (${kind})`);
    }
  }
  return { numbers, bytes };
}
