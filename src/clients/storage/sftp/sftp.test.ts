import { Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { partial } from "../../../../test/fixtures/partial.ts";
import { parseSftpAddress } from "./address.ts";
import { generateKey, type SshConnection } from "./connection.ts";
import { relayRequests } from "./relay.ts";

it.each([
  ["sftp://me@NAS.lan/a b/", { url: "sftp://me@NAS.lan/a b", server: "nas.lan", port: 22, path: "/a b/" }],
  ["sftp://me@nas:2222/~/b", { server: "[nas]:2222", endpoint: "sftp://me@nas:2222", path: "./b" }],
  ["sftp://me@[fd00::1]", { host: "fd00::1", endpoint: "sftp://me@[fd00::1]:22", path: "/" }],
])("reads %s", (text, expected) => {
  expect(parseSftpAddress(text)).toMatchObject(expected);
});

it.each(["sftp://nas/b", "sftp://me:hunter2@nas/b", "sftp://me@nas:/b", "sftp://me@nas:99999/b"])(
  "refuses %s, and shows no password",
  (text) => {
    expect(() => parseSftpAddress(text)).toThrow(/^(?!.*hunter2).* is not a valid SFTP location$/);
  },
);

/** A string in SFTP, and also a packet, follows its length. */
function encode(...parts: readonly (Buffer | number | string)[]): Buffer {
  const body = Buffer.concat(
    parts.map((part) => {
      if (typeof part === "number") return Buffer.of(0, 0, part >> 8, part);
      return typeof part === "string" ? encode(Buffer.from(part)) : part;
    }),
  );
  return Buffer.concat([Buffer.of(0, 0, body.length >> 8, body.length), body]);
}

const FSYNC = "fsync@openssh.com";
const write = (id: number) => encode(Buffer.of(6), id, "file", 0, 0, "x".repeat(300));
const close = (id: number) => encode(Buffer.of(4), id, "file");
const fsync = (id: number) => encode(Buffer.of(200), id, FSYNC, "file");
const status = (id: number, code = 0) => encode(Buffer.of(101), id, code, "", "");

describe.each([1, 7, 1_000])("restic's requests in chunks of %i bytes", (size) => {
  /** Returns functions that send a packet as restic or as the server, and return what each of the two then receives. */
  async function startRelay(extensions = [FSYNC, "1"]) {
    let [pending, received]: [number, { restic?: Buffer; server?: Buffer }] = [0, {}];
    const createEnd = (name: "restic" | "server") =>
      new Duplex({
        read: () => undefined,
        write: (chunk: Buffer, _, done) => {
          received[name] = Buffer.concat([received[name] ?? Buffer.of(), chunk]);
          done();
        },
      });
    const [restic, server] = [createEnd("restic"), createEnd("server")];
    const session = Object.assign(server, { stderr: Duplex.from([]) });
    const failures: unknown[] = [];
    const request = partial<SshConnection["request"]>(async () => session);
    const count = (change: number) => void (pending += change);
    await relayRequests(
      partial<SshConnection>({ request, count, close: (why) => void failures.push(why) }),
      restic,
    );
    const sendAs =
      (end: Duplex) =>
      async (...packets: Buffer[]) => {
        received = {};
        const bytes = Buffer.concat(packets);
        for (let at = 0; at < bytes.length; at += size) end.push(bytes.subarray(at, at + size));
        await setImmediate();
        return { ...received, pending };
      };
    const [ask, respond] = [sendAs(restic), sendAs(server)];
    await ask(encode(Buffer.of(1), 3));
    await respond(encode(Buffer.of(2), 3, ...extensions));
    return { ask, respond, failures };
  }

  it("close a written file only once it is on the disk", async () => {
    const { ask, respond } = await startRelay();
    expect(await ask(write(1), close(2))).toEqual({
      server: Buffer.concat([write(1), fsync(2)]),
      pending: 2,
    });
    expect(await respond(status(1), status(2))).toEqual({ restic: status(1), server: close(2), pending: 1 });
    expect(await respond(status(2))).toEqual({ restic: status(2), pending: 0 });
    // The server uses the handle again, for a file that is only read.
    expect(await ask(close(3))).toEqual({ server: close(3), pending: 1 });
  });

  it("fail to close a file that the server cannot write to its disk", async () => {
    const { ask, respond } = await startRelay();
    await ask(write(1), close(2));
    await respond(status(1), status(2, 4));
    expect(await respond(status(2))).toEqual({ restic: status(2, 4), pending: 0 });
  });

  it("stay as they are for a server without fsync", async () => {
    const { ask } = await startRelay([]);
    expect(await ask(write(1), close(2))).toEqual({
      server: Buffer.concat([write(1), close(2)]),
      pending: 2,
    });
  });

  it("end at a response that is not SFTP", async () => {
    const { respond, failures } = await startRelay();
    await respond(Buffer.from("Welcome to the NAS"));
    expect(failures).toEqual(["received data that is not SFTP"]);
  });
});

it("generates only keys with a public key of full length", () => {
  const lengths = Array.from({ length: 1_500 }, () => {
    const bytes = Buffer.from(
      generateKey("castle")
        .reveal()
        .replaceAll(/-----.*/g, ""),
      "base64",
    );
    return bytes.readUInt32BE(bytes.indexOf("ssh-ed25519") + "ssh-ed25519".length);
  });
  expect(new Set(lengths)).toEqual(new Set([32]));
});
