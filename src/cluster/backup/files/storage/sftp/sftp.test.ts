import { expect, it } from "vitest";
import { parseSftpAddress } from "./address.ts";
import { generateKey } from "./connection.ts";
import { countPackets } from "./relay.ts";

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

it.each([1, 3, 7, 1_000])("counts the packets in chunks of %i bytes", (size) => {
  const packets = [5, 300, 1, 0, 9].map((bytes) =>
    Buffer.from([0, 0, bytes >> 8, bytes, ...Buffer.alloc(bytes, 1)]),
  );
  const stream = Buffer.concat(packets).subarray(0, -1);
  let count = 0;
  const write = countPackets((change) => void (count += change), 1);
  for (let at = 0; at < stream.length; at += size) write(stream.subarray(at, at + size));
  expect(count).toBe(4);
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
