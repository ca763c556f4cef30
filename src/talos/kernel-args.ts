import type { CallSettings, TalosClient } from "./client.ts";
import { readNodeFile } from "./files.ts";

/** @throws CastleError talos/… */
export async function readCommandLine(client: TalosClient, settings: CallSettings): Promise<string> {
  return (await readNodeFile(client, "/proc/cmdline", settings)).trim();
}

export { isIdentityArg, isPrivateArg, listOwnArgs, nameArg } from "./own-args.ts";
