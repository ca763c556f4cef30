import { readFile } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { homeOf } from "../../formats/home/paths.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { interruptible } from "../../support/interruptible.ts";
import { Secret } from "../../support/secret.ts";
import type { CastleContext } from "../context/context.ts";
import { openSecretStore } from "./secret-store.ts";

/**
 * Reads these secrets once, for a command that must also work without the store. Other secrets, and unreadable ones,
 * count as absent. The files of the last login replace a missing or unreadable talosconfig and kubeconfig.
 * @param timeout milliseconds
 * @returns with `failure` if the talosconfig or the kubeconfig could not be read
 */
export async function openUrgentStore(
  context: CastleContext,
  names: readonly SecretName[],
  timeout: number,
): Promise<{ readonly store: SecretStore; readonly failure: CastleError | undefined }> {
  const source = openSecretStore(context);
  const home = homeOf(context.folder, context.castle.name);
  const until = abortAfter(context.signal, Math.round(timeout));
  const values = new Map<SecretName, Secret | undefined>();
  let failure: CastleError | undefined;
  // One at a time, because each read may update the local copy of a remote store.
  for (const name of names) {
    try {
      until.throwIfAborted();
      values.set(name, await interruptible(until, source.get(name)));
      if (name === "talosconfig" && values.get(name) === undefined) {
        const message = `${source.description} has no talosconfig`;
        failure ??= new CastleError("secrets/missing", { message, hint: "castle secrets recover" });
      }
    } catch (cause) {
      if (context.signal.aborted) throw cause;
      if (name !== "talosconfig" && name !== "kubeconfig") continue;
      const message = `${source.description} ${until.aborted ? "did not respond in time" : "cannot be read"}`;
      failure ??= isFailure(cause) ? cause : new CastleError("secrets/unreachable", { message, cause });
    }
  }
  for (const name of failure === undefined ? [] : (["talosconfig", "kubeconfig"] as const)) {
    const text = await readFile(home[name], "utf8").catch(() => undefined);
    if (text !== undefined) values.set(name, values.get(name) ?? new Secret(text));
  }
  return { store: { ...source, get: (name) => Promise.resolve(values.get(name)) }, failure };
}
