import { once } from "node:events";
import { Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import ssh2 from "ssh2";
import { describe, expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../../test/fixtures/free-ports.ts";
import { partial } from "../../../../test/fixtures/partial.ts";
import { parseSftpAddress } from "./address.ts";
import { formatAuthorizedKey, generateKey, type SshConnection } from "./connection.ts";
import { relayRequests } from "./relay.ts";
import { createSftpStorage } from "./sftp.ts";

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

/** Like OpenSSH, the server returns 100 names for each request. Each takes 100 ms, and it hangs after `answers` of them. */
async function listFromAfar(pages: number, answers = Infinity) {
  const [[port = 0], key] = [await freePorts(1), generateKey("nas")];
  const attrs = { mode: 0o100_600, uid: 0, gid: 0, size: 1, atime: 0, mtime: 0 };
  let page = 0;
  const serve = (sftp: ssh2.SFTPWrapper) =>
    sftp
      .on("OPENDIR", (id) => sftp.handle(id, Buffer.of(1)))
      .on("CLOSE", (id) => sftp.status(id, 0))
      .on("READDIR", (id) => {
        const names = Array.from({ length: 100 }, (_, at) => ({
          filename: `${page}-${at}`,
          longname: "",
          attrs,
        }));
        if (++page > pages) sftp.status(id, 1);
        else if (page <= answers) setTimeout(() => sftp.name(id, names), 100);
      });
  const server = new ssh2.Server({ hostKeys: [key.reveal()] }, (client) =>
    client
      .on("error", () => undefined)
      .on("authentication", (login) => login.accept())
      .on("session", (accept) => accept().on("sftp", (start) => serve(start()))),
  );
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const hostKeys = [formatAuthorizedKey(key)?.split(" ").slice(1, 3).join(" ") ?? ""];
  return createSftpStorage({
    address: parseSftpAddress(`sftp://me@127.0.0.1:${port}/backups`),
    login: async () => ({ privateKey: key, hostKeys }),
    signal: new AbortController().signal,
    deadline: 2_000,
  }).list();
}

it("lists a folder that takes longer than the deadline, as long as the server responds", async () => {
  expect(await listFromAfar(25)).toHaveLength(2_500);
});

it("does not take the start of a listing for all of it", async () => {
  await expect(listFromAfar(25, 2)).rejects.toThrow("did not respond within 2 s");
});
