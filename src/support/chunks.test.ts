import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { CHUNK_BYTES, joinChunks, splitChunks } from "./chunks.ts";

const CONTENT = randomBytes(2 * CHUNK_BYTES + 1);

it.each([0, CHUNK_BYTES + 1, CONTENT.length, 2 * CONTENT.length])(
  "chunks are joined in their order if %i bytes are expected",
  async (expected) => {
    expect((await joinChunks(Readable.from(splitChunks(CONTENT)), expected)).equals(CONTENT)).toBe(true);
  },
);
