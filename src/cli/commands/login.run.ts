import { prepareAccessFile } from "../../context/access.ts";
import { openSecretStore } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { KubernetesApi } from "../../kubernetes/api.ts";
import type { Secret } from "../../support/secret.ts";
import type { Context } from "../context.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

/** Writes both credential files from the store, and checks whether the cluster accepts them. */
export const login = createCommand(async (context, { file }: FileFlags & OutputFlags) => {
  const castleContext = await loadCastle(context, file);
  const { name } = castleContext.castle;
  const store = openSecretStore(castleContext);
  const kubeconfig = await prepareAccessFile(castleContext, "kubeconfig", { store });
  const talosconfig = await prepareAccessFile(castleContext, "talosconfig", { store });
  const answers = await isApiReachable(context, kubeconfig.content);
  return {
    kind: "CastleLogin",
    data: {
      castle: name,
      store: store.description,
      kubeconfig: kubeconfig.path,
      talosconfig: talosconfig.path,
      answers,
    },
    text: `Logged in to cluster ${name} with the credentials from ${store.description}\n  export KUBECONFIG=${kubeconfig.path}\n  export TALOSCONFIG=${talosconfig.path}`,
  };
});

/** A cluster that is down keeps its credentials, so this is a warning and not an error. */
async function isApiReachable({ report, signal }: Context, kubeconfig: Secret): Promise<boolean> {
  const api = new KubernetesApi(kubeconfig);
  try {
    await api.call({ path: "/version", signal });
    return true;
  } catch (error) {
    if (!(error instanceof CastleError) || error.code !== "kubernetes/unreachable") throw error;
    report({ type: "warning", message: error.message, hint: "castle status" });
    return false;
  } finally {
    api.close();
  }
}
