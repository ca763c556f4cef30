import { z } from "zod";
import type { Machine } from "../provider.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";

const snapshotsShape = z.array(z.object({ name: z.string() }));

export async function listSnapshots(
  { client, signal }: Pick<ProxmoxQuery, "client" | "signal">,
  { host, vmid }: Pick<Machine, "host" | "vmid">,
): Promise<readonly string[]> {
  const snapshots = await client.get(`nodes/${host}/qemu/${vmid}/snapshot`, snapshotsShape, signal);
  return snapshots.map(({ name }) => name).filter((name) => name !== "current");
}
