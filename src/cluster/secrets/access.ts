import { type KubernetesApi, withApi } from "../../clients/kubernetes/api.ts";
import { castleHome } from "../infrastructure/home.ts";
import type { Infrastructure } from "../infrastructure/infrastructure.ts";
import { localKubeconfig, localTalosconfig } from "../infrastructure/client-config.ts";
import { requireSecret } from "../../clients/secrets/require-secret.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { CastleContext } from "../context/context.ts";
import { requireInfrastructure } from "../hypervisor/infrastructure.ts";
import { openSecretStore } from "./secret-store.ts";
import { assertFileNotNewer } from "../infrastructure/outdated-secrets.ts";
import type { Secret } from "../../support/secret.ts";

interface AccessOptions {
  /** Use the addresses of the cluster's network instead of those that work from this machine. */
  readonly lan?: boolean;
  /** An open store, so that several files need only one request. */
  readonly store?: SecretStore;
  readonly infrastructure?: Infrastructure;
  /** The store has just been compared with the cluster, so its credential replaces any other. */
  readonly isChecked?: boolean;
}

export interface AccessFile {
  readonly path: string;
  readonly content: Secret;
}

/**
 * The administrator's credentials from the secret store, with the servers' addresses as seen from this machine. Also
 * writes them to the cluster's home (mode 0600), so a lost home or a second machine only needs the store.
 * @throws CastleError lifecycle/not-raised, lab/not-running
 */
export async function prepareAccessFile(
  context: CastleContext,
  kind: "kubeconfig" | "talosconfig",
  { lan = false, store = openSecretStore(context), infrastructure, isChecked }: AccessOptions = {},
): Promise<AccessFile> {
  const { castle, folder } = context;
  const stored = await requireSecret({ castle, store }, kind);
  const path = (await castleHome(folder, castle.name))[kind];
  if (lan) return { path, content: stored };
  const reachable = infrastructure ?? (await requireInfrastructure(context));
  const content =
    kind === "kubeconfig"
      ? await localKubeconfig({ infrastructure: reachable }, stored)
      : await localTalosconfig(castle, reachable, stored);
  if (!isChecked) await assertFileNotNewer(store, kind, path);
  await writeFileAtomic(path, content.reveal());
  return { path, content };
}

/** Opens the cluster's Kubernetes API with the kubeconfig from the store. @throws CastleError lifecycle/not-raised, … */
export async function withKubernetesApi<T>(
  context: CastleContext,
  store: SecretStore,
  work: (api: KubernetesApi) => Promise<T>,
): Promise<T> {
  const { content } = await prepareAccessFile(context, "kubeconfig", { store });
  return withApi(content, work);
}
