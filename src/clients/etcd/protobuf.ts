const VARINT = 0;
const BYTES = 2;

/** A protobuf message, read by field number without its schema. A field that is absent has its default value. */
export class Message {
  /** Not a copy. */
  readonly encoded: Buffer;
  readonly #fields: (readonly [field: number, start: number, end: number])[] = [];
  readonly #numbers = new Map<number, bigint>();
  readonly #bytes = new Map<number, Buffer[]>();

  /** @throws RangeError if it is truncated, or has a fixed-width field */
  constructor(record: Buffer) {
    this.encoded = record;
    let at = 0;
    const readVarint = () => {
      let value = 0n;
      for (let shift = 0n; ; shift += 7n) {
        const byte = record.readUInt8(at);
        at += 1;
        value |= BigInt(byte & 0x7f) << shift;
        if (byte < 0x80) return value;
      }
    };
    while (at < record.byteLength) {
      const start = at;
      const tag = Number(readVarint());
      const [field, kind] = [tag >> 3, tag & 7];
      if (kind === VARINT) {
        this.#numbers.set(field, readVarint());
      } else if (kind === BYTES) {
        const length = Number(readVarint());
        this.#bytes.set(field, [...this.list(field), record.subarray(at, at + length)]);
        at += length;
      } else {
        throw new RangeError(`an etcd record has a field of an unknown type (${kind})`);
      }
      this.#fields.push([field, start, at]);
    }
  }

  /** Its encoding without these fields. */
  omit(...fields: readonly number[]): Buffer {
    const kept = this.#fields.filter(([field]) => !fields.includes(field));
    return Buffer.concat(kept.map(([, start, end]) => this.encoded.subarray(start, end)));
  }

  number(field: number): bigint {
    return this.#numbers.get(field) ?? 0n;
  }

  list(field: number): readonly Buffer[] {
    return this.#bytes.get(field) ?? [];
  }

  bytes(field: number): Buffer {
    return this.list(field).at(-1) ?? Buffer.alloc(0);
  }

  text(field: number): string {
    return this.bytes(field).toString("utf8");
  }

  message(field: number): Message {
    return new Message(this.bytes(field));
  }

  messages(field: number): readonly Message[] {
    return this.list(field).map((bytes) => new Message(bytes));
  }

  /** A map of strings. */
  record(field: number): Readonly<Record<string, string>> {
    return Object.fromEntries(this.messages(field).map((entry) => [entry.text(1), entry.text(2)]));
  }
}

/** The Kubernetes object in a value of etcd. Undefined: it is JSON, or encrypted. */
export function readStoredObject(value: Buffer): Message | undefined {
  return value.toString("latin1", 0, 4) === "k8s\0" ? new Message(value.subarray(4)).message(2) : undefined;
}

/** A field that holds a string, or the fields of a message. */
export function encodeField(field: number, ...parts: readonly (Buffer | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from([(field << 3) | BYTES, content.length].flatMap(encodeVarint)), content]);
}

function encodeVarint(value: number): readonly number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...encodeVarint(value >>> 7)];
}
