import { Transform } from "node:stream";
import { type Packet, streamDecode, streamEncode } from "dns-packet";
import { describe, expect, it } from "vitest";
import { queryName } from "./name-query.ts";

const name = "blog.fortress.lan";

/** A name server that sends its response one byte at a time. */
function serve(response: Packet, length?: number): Transform {
  return new Transform({
    readableObjectMode: true,
    transform(query: Buffer) {
      expect(streamDecode(query)).toMatchObject({ flag_rd: true, questions: [{ type: "A", name }] });
      const bytes = streamEncode({ type: "response", ...response }).subarray(0, length);
      for (const byte of bytes) this.push(Buffer.of(byte));
      this.push(null);
    },
  });
}

describe("queryName", () => {
  it("returns the sorted addresses behind an alias", async () => {
    const server = serve({
      answers: [
        { type: "CNAME", name, data: "ingress.lan" },
        { type: "A", name: "ingress.lan", data: "10.0.0.9" },
        { type: "A", name: "ingress.lan", data: "10.0.0.2" },
      ],
    });
    expect(await queryName(server, `${name}.`)).toEqual(["10.0.0.2", "10.0.0.9"]);
    expect(server.destroyed).toBe(true);
  });

  it.each([0, 3])("returns no address for an empty response with code %i", async (flags) => {
    expect(await queryName(serve({ flags }), name)).toEqual([]);
  });

  it("reports a server failure", async () => {
    await expect(queryName(serve({ flags: 2 }), name)).rejects.toThrow("code 2");
  });

  it("reports an incomplete response", async () => {
    await expect(queryName(serve({}, 9), name)).rejects.toThrow("closed the connection");
  });
});
