import { CastleError } from "../../support/errors/castle-error.ts";
import { callNode } from "./single-response.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";

/** The node's memory in MiB, as its kernel has it. @throws CastleError talos/… */
export async function getTotalMemory(client: TalosClient, settings: CallSettings = {}): Promise<number> {
  const { meminfo } = await callNode(client, calls.memory, {}, settings);
  if (meminfo === null) {
    throw new CastleError("talos/malformed", { message: `${client.name} sent no memory statistics` });
  }
  return Math.floor(Number(meminfo.memtotal) / 1024);
}
