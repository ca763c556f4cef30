import { CastleError } from "../../support/errors/castle-error.ts";
import type { Secret } from "../../support/secret.ts";
import type { KubernetesApi } from "./api.ts";
import { applyObjects } from "./apply.ts";
import { ownSecret } from "./castle-secrets.ts";
import { ServiceAccounts } from "./model/core.ts";
import { listPath, mergePatch } from "./model/kind.ts";

/** What a node needs to pull one private image. */
export interface PullLogin {
  /** As the kubelet looks for it: `registry.lan/example/blog`, or Docker Hub's own address. */
  readonly scope: string;
  readonly username: string;
  readonly password: Secret;
}

/** Pods of this account in this namespace get the login. */
export interface PullSecretTarget {
  readonly namespace: string;
  readonly account: string;
  /** Of the Secret. */
  readonly name: string;
}

export function pullSecretName(site: string): string {
  return `castle-pull-${site}`;
}

/** The maximum number of attempts if updates to the service account conflict. */
const MAX_ATTEMPTS = 5;

/**
 * Stores the credentials in the cluster and adds them to the service account, so the API server injects them into each
 * new pod and no manifest in Git has to change. See docs/concepts/decisions/pull-secrets.md.
 * @throws CastleError kubernetes/rejected, kubernetes/unreachable
 */
export async function ensurePullSecret(
  api: KubernetesApi,
  target: PullSecretTarget,
  login: PullLogin,
  signal?: AbortSignal,
): Promise<void> {
  await applyObjects(api, [pullSecret(target, login)], { force: true, signal });
  for (let tries = 0; tries < MAX_ATTEMPTS; tries += 1) if (await addToAccount(api, target, signal)) return;
  throw pullSecretError(target, "another client keeps modifying it");
}

function pullSecret({ namespace, name }: PullSecretTarget, { scope, username, password }: PullLogin) {
  const auth = Buffer.from(`${username}:${password.reveal()}`).toString("base64");
  const config = { auths: { [scope]: { username, password: password.reveal(), auth } } };
  const data = { ".dockerconfigjson": JSON.stringify(config) };
  return ownSecret({ name, namespace }, data, "kubernetes.io/dockerconfigjson");
}

/**
 * The list is atomic, so server-side apply would remove other clients' entries. It is read instead, and written only if
 * it has not changed since.
 * @returns false: it has changed, read it again
 */
async function addToAccount(
  api: KubernetesApi,
  target: PullSecretTarget,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { namespace, account, name } = target;
  const accounts = listPath(ServiceAccounts, { namespace });
  const found = await api.call({ path: `${accounts}/${account}`, signal });
  if (found.status === 404) {
    // A new namespace may not have its service account yet. The controller keeps one that already exists.
    const body = {
      apiVersion: "v1",
      kind: "ServiceAccount",
      metadata: { name: account, namespace },
      imagePullSecrets: [{ name }],
    };
    const made = await api.call({
      method: "POST",
      path: `${accounts}?fieldManager=castle`,
      body,
      signal,
    });
    return isWritten(target, made.status);
  }
  const read = found.status === 200 ? ServiceAccounts.shape.safeParse(found.body).data : undefined;
  if (read === undefined) throw pullSecretError(target, `status ${found.status}`);
  const { metadata, imagePullSecrets } = read;
  if (imagePullSecrets.some((one) => one.name === name)) return true;
  const body = {
    metadata: { resourceVersion: metadata.resourceVersion },
    imagePullSecrets: [...imagePullSecrets, { name }],
  };
  const changed = await api.call(mergePatch(`${accounts}/${account}?fieldManager=castle`, body, signal));
  return isWritten(target, changed.status);
}

function isWritten(target: PullSecretTarget, status: number): boolean {
  if (status < 300) return true;
  if (status === 409) return false;
  throw pullSecretError(target, `status ${status}`, status);
}

function pullSecretError(
  { namespace, account }: PullSecretTarget,
  why: string,
  status?: number,
): CastleError {
  return new CastleError("kubernetes/rejected", {
    message: `Cannot add a pull secret to the service account ${namespace}/${account}: ${why}`,
    ...(status === undefined ? {} : { details: { status } }),
  });
}
