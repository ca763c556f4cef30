import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { Client, credentials } from "@grpc/grpc-js";
import { z } from "zod";
import type { CastleCommand } from "../e2e/castle-command.ts";
import { askEtcd, findEtcdCertificates, type Node } from "../e2e/cluster.ts";

const membersShape = z.object({ members: z.array(z.object({ ID: z.string(), name: z.string() })) });
const same = (bytes: Buffer) => bytes;

/** Gives a member the alarm of a full database, by etcd's own API: etcdctl can only list and disarm alarms. */
export async function raiseAlarm(castle: CastleCommand, node: Node): Promise<void> {
  const { members } = membersShape.parse(await askEtcd(castle, [node], ["member", "list", "--hex"]));
  const id = BigInt(`0x${members.find(({ name }) => name === node.name)?.ID}`);
  // AlarmRequest { action: ACTIVATE, memberID, alarm: NOSPACE }
  const request = Buffer.from([0x08, 1, 0x10, ...encodeVarint(id), 0x18, 1]);
  const folder = await findEtcdCertificates(castle, node);
  const [ca, key, certificate] = await Promise.all(
    ["ca.crt", "admin.key", "admin.crt"].map((name) => readFile(`${folder}/${name}`)),
  );
  const targets = [{ address: node.address, port: 2379 }];
  const { port } = await (await castle.lab()).control.call("forward", { name: "alarm", targets });
  const client = new Client(`localhost:${port}`, credentials.createSsl(ca, key, certificate), {
    "grpc.enable_http_proxy": 0,
  });
  await promisify<Buffer | undefined>((done) => {
    client.makeUnaryRequest("/etcdserverpb.Maintenance/Alarm", same, same, request, done);
  })().finally(() => client.close());
}

function encodeVarint(value: bigint): readonly number[] {
  const low = Number(value & 0x7fn);
  return value < 0x80n ? [low] : [low | 0x80, ...encodeVarint(value >> 7n)];
}
