import { prepareAccessFile } from "../../cluster/context/access.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import type { Secret } from "../../support/secret.ts";
import type { Context } from "../context.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { checkSecrets } from "../../cluster/context/current-secrets.ts";
import { requireInfrastructure } from "../../cluster/context/infrastructure.ts";
import { localKubeconfig } from "../../cluster/infrastructure/client-config.ts";
import { UPDATE_HINT } from "../../clients/talos/authorities.ts";

/** Writes both credential files from the store, unless the cluster refuses them. */
export const login = createCommand(async (context, { file }: FileFlags & OutputFlags) => {
  const castleContext = await loadCastle(context, file);
  const { name } = castleContext.castle;
  await checkSecrets(castleContext);
  const store = openSecretStore(castleContext);
  const { content } = await prepareAccessFile(castleContext, "kubeconfig", { store, lan: true });
  const infrastructure = await requireInfrastructure(castleContext);
  const answers = await isApiReachable(context, await localKubeconfig({ infrastructure }, content), store);
  const options = { store, infrastructure, isChecked: true };
  const kubeconfig = await prepareAccessFile(castleContext, "kubeconfig", options);
  const talosconfig = await prepareAccessFile(castleContext, "talosconfig", options);
  const summary = answers
    ? `Logged in to cluster ${name} with the credentials from ${store.description}`
    : `Wrote the credentials from ${store.description}. They are untested, because cluster ${name} does not respond`;
  return {
    kind: "CastleLogin",
    data: {
      castle: name,
      store: store.description,
      kubeconfig: kubeconfig.path,
      talosconfig: talosconfig.path,
      answers,
    },
    text: `${summary}\n  export KUBECONFIG=${kubeconfig.path}\n  export TALOSCONFIG=${talosconfig.path}`,
  };
});

/** A cluster that is down keeps its credentials, so this is a warning and not an error. */
async function isApiReachable(
  { report, signal }: Context,
  kubeconfig: Secret,
  { description }: SecretStore,
): Promise<boolean> {
  const api = new KubernetesApi(kubeconfig);
  try {
    await api.call({ path: "/version", signal });
    return true;
  } catch (error) {
    if (!(error instanceof CastleError)) throw error;
    if (error.details["hasOtherAuthority"] === true) {
      const message = `${description} is outdated: the Kubernetes API has a certificate from another CA`;
      throw new CastleError("talos/secrets-outdated", { message, hint: UPDATE_HINT, cause: error });
    }
    if (error.code !== "kubernetes/unreachable") throw error;
    report({ type: "warning", message: error.message, hint: "castle status" });
    return false;
  } finally {
    api.close();
  }
}
