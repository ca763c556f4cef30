import { randomInt } from "node:crypto";

const BINARY = 0x82;
const MASKED = 0x80;
const CLOSE = 8;

export interface Frame {
  /** What is no message: the other side hangs up. */
  readonly closes: boolean;
  readonly payload: Buffer;
}

/** One whole binary message from a client, whose bytes RFC 6455, section 5.3, wants masked. */
export function clientFrame(...parts: readonly Buffer[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  if (length > 0xffff) throw new RangeError(`a message of ${length} bytes is too long`);
  const header =
    length < 126 ? [BINARY, MASKED | length] : [BINARY, MASKED | 126, length >> 8, length & 0xff];
  // One copy, masked word by word, because whole volumes pass through here. Header and mask take a word each.
  const words = new Int32Array(2 + Math.ceil(length / 4));
  const bytes = Buffer.from(words.buffer);
  let end = 8;
  for (const part of parts) end += part.copy(bytes, end);
  const mask = randomInt(2 ** 32) | 0;
  for (let at = 1; at < words.length; at += 1) words[at] = (words[at] ?? 0) ^ mask;
  bytes.set(header, 4 - header.length);
  return bytes.subarray(4 - header.length, end);
}

/** Takes apart what a server sends, in whatever pieces it comes; a server masks nothing. */
export class ServerFrames {
  #received = Buffer.alloc(0);

  /** @returns what is whole by now */
  take(chunk: Buffer): readonly Frame[] {
    this.#received = Buffer.concat([this.#received, chunk]);
    const frames: Frame[] = [];
    for (;;) {
      const frame = this.#next();
      if (frame === undefined) return frames;
      frames.push(frame);
    }
  }

  #next(): Frame | undefined {
    const received = this.#received;
    if (received.length < 2) return undefined;
    const short = received.readUInt8(1) & 0x7f;
    const start = short < 126 ? 2 : short === 126 ? 4 : 10;
    if (received.length < start) return undefined;
    const length =
      short < 126 ? short : short === 126 ? received.readUInt16BE(2) : Number(received.readBigUInt64BE(2));
    if (received.length < start + length) return undefined;
    this.#received = received.subarray(start + length);
    return {
      closes: (received.readUInt8(0) & 0xf) === CLOSE,
      payload: received.subarray(start, start + length),
    };
  }
}
