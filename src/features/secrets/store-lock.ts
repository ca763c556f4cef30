import { withLocalLock } from "../../cluster/change/lock/local-lock.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { castleHome } from "../../cluster/infrastructure/home.ts";

/** Keeps other commands on this computer from changing the cluster while the store is written. */
export async function withStoreLock<T>(
  { castle, folder }: CastleContext,
  verb: string,
  work: () => Promise<T>,
): Promise<T> {
  return withLocalLock((await castleHome(folder, castle.name)).lock, verb, work);
}
