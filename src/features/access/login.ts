import { withApi } from "../../clients/kubernetes/api.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { UPDATE_HINT } from "../../clients/talos/authorities.ts";
import { prepareAccessFile } from "../../cluster/secrets/access.ts";
import type { CastleContext, HostContext } from "../../cluster/context/context.ts";
import { checkSecrets } from "../../cluster/secrets/current-secrets.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { localKubeconfig } from "../../cluster/infrastructure/client-config.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Secret } from "../../support/secret.ts";

export interface LoginResult {
  readonly store: string;
  readonly kubeconfig: string;
  readonly talosconfig: string;
  readonly answers: boolean;
}

/**
 * Writes the kubeconfig and the talosconfig from the store, unless the cluster refuses them.
 * @throws CastleError talos/secrets-outdated, lifecycle/not-raised, secrets/…
 */
export async function login(context: CastleContext): Promise<LoginResult> {
  await checkSecrets(context);
  const store = openSecretStore(context);
  const { content } = await prepareAccessFile(context, "kubeconfig", { store, lan: true });
  const infrastructure = await requireInfrastructure(context);
  const answers = await isApiReachable(context, await localKubeconfig({ infrastructure }, content), store);
  const options = { store, infrastructure, isChecked: true };
  const kubeconfig = await prepareAccessFile(context, "kubeconfig", options);
  const talosconfig = await prepareAccessFile(context, "talosconfig", options);
  return { store: store.description, kubeconfig: kubeconfig.path, talosconfig: talosconfig.path, answers };
}

/** A cluster that is down keeps its credentials, so this is a warning and not an error. */
async function isApiReachable(
  { report, signal }: HostContext,
  kubeconfig: Secret,
  { description }: SecretStore,
): Promise<boolean> {
  try {
    await withApi(kubeconfig, (api) => api.call({ path: "/version", signal }));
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
  }
}
