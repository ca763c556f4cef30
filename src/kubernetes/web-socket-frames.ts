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
export function clientFrame(payload: Buffer): Buffer {
  if (payload.length > 0xffff) throw new RangeError(`a message of ${payload.length} bytes is too long`);
  const header =
    payload.length < 126
      ? Buffer.from([BINARY, MASKED | payload.length])
      : Buffer.from([BINARY, MASKED | 126, payload.length >> 8, payload.length & 0xff]);
  // Word by word, because whole volumes pass through here. The first word is the mask.
  const words = new Int32Array(1 + Math.ceil(payload.length / 4));
  const bytes = Buffer.from(words.buffer, 0, 4 + payload.length);
  payload.copy(bytes, 4);
  const mask = randomInt(2 ** 32) | 0;
  for (let at = 0; at < words.length; at += 1) words[at] = (words[at] ?? 0) ^ mask;
  return Buffer.concat([header, bytes]);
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
