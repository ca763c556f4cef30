import { formatId } from "../../../clients/kubernetes/model/meta.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { pullScope } from "../../../clients/registry/image-name.ts";
import type { RegistryClient } from "../../../clients/registry/registry-client.ts";
import type { FoundCredentials } from "../../../clients/registry/registry-credentials.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";
import { type Deployment, Deployments } from "../../../clients/kubernetes/model/workload.ts";
import {
  ensurePullSecret,
  type PullLogin,
  pullSecretName,
  type PullSecretTarget,
} from "../../../clients/kubernetes/pull-secret.ts";
import type { Delivery, DeliveryCluster, ReleaseName } from "./delivery.ts";
import type { LiveRelease } from "./live-release.ts";
import type { DeliveryRun } from "./run.ts";
import { findWorkloads } from "./workload.ts";

/** The login for nodes to pull a private image. */
export interface PullAccess {
  /** Finds the login. @throws CastleError image/credentials */
  readonly login: () => Promise<FoundCredentials>;
  /** The same registry without a login. */
  readonly anonymous: RegistryClient;
  /** Saves the login for a rebuild; undefined if castle does not manage the cluster. */
  readonly save: ((login: PullLogin) => Promise<void>) | undefined;
}

const DEFAULT_ACCOUNT = "default";

/**
 * Gives pods the pull secret for a private image before the release is committed. Public images get none, and neither
 * do images whose visibility is unknown.
 * @throws CastleError kubernetes/…, image/credentials
 */
export async function ensurePullAccess(
  delivery: Delivery,
  run: DeliveryRun,
  { release, live }: { readonly release: ReleaseName; readonly live: LiveRelease },
): Promise<void> {
  const { pull, cluster, report } = delivery;
  if (pull === undefined || cluster === undefined) return;
  const step = { phase: "registry", step: "pull-secret", title: "Pull secret" } as const;
  await run.phase(step, async () => {
    const isOpen = await isPublic(delivery, pull.anonymous, release.digest);
    if (isOpen === undefined)
      return { detail: "none: could not check whether the image needs one", incomplete: true };
    if (isOpen) return { detail: "the image is public" };
    const { credentials, source } = await pull.login();
    if (credentials === undefined) return { detail: source, incomplete: true };
    if ("identityToken" in credentials) {
      const message = `${source} contains an identity token, which the kubelet does not support: nodes need separate credentials for ${delivery.site.image}`;
      report({ type: "warning", message });
      return { detail: "none: the login is an identity token", incomplete: true };
    }
    const login = { ...credentials, scope: pullScope(delivery.image) };
    const places = await findPullPlaces(delivery, cluster, live);
    if (places.length === 0) return { detail: "set in the manifests" };
    await pull.save?.(login);
    const warning = await writePullSecrets(cluster, places, login, delivery.signal);
    if (warning !== undefined) report({ type: "warning", message: warning });
    return {
      detail:
        warning === undefined ? places.map((metadata) => formatId({ metadata })).join(", ") : "not created",
      incomplete: warning !== undefined,
    };
  });
}

/**
 * A missing permission to write Secrets does not stop the publication, because nodes may have their own logins.
 * @returns the reason, if the Secrets could not be written
 */
async function writePullSecrets(
  { api }: DeliveryCluster,
  places: readonly PullSecretTarget[],
  login: PullLogin,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    await Promise.all(places.map((place) => ensurePullSecret(api, place, login, signal)));
    return undefined;
  } catch (error) {
    if (!(error instanceof CastleError) || error.details["status"] !== 403) throw error;
    return `The image is private, but this kubeconfig is not allowed to write its pull secret: ${error.message}`;
  }
}

/** Registries may answer 404 for private images. @returns undefined if the registry does not answer */
async function isPublic(
  { image, site, report }: Delivery,
  anonymous: RegistryClient,
  digest: string,
): Promise<boolean | undefined> {
  try {
    return (await anonymous.digest(image.repository, digest)) === digest;
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.code === "image/registry-refused") return false;
    const message = `Could not check whether ${site.image} needs a pull secret, so none was created: ${error.message}`;
    report({ type: "warning", message });
    return undefined;
  }
}

/** The service accounts of all Deployments with the image, except those whose manifests name pull secrets. */
async function findPullPlaces(
  { site, signal }: Delivery,
  { api }: DeliveryCluster,
  { place: { object } }: LiveRelease,
): Promise<readonly PullSecretTarget[]> {
  const name = pullSecretName(site.name);
  const found =
    object?.namespace === undefined
      ? await findWorkloads(api, site.image, signal)
      : [await find(api, Deployments, { ...object, signal })].filter((one) => one !== undefined);
  if (found.length === 0 && object?.namespace !== undefined) {
    return [{ namespace: object.namespace, account: DEFAULT_ACCOUNT, name }];
  }
  const places = found
    .filter((one) => usesDefaultPullSecrets(one, name))
    .map((one) => toPullPlace(one, name));
  return [...new Map(places.map((one) => [`${one.namespace}/${one.account}`, one])).values()];
}

/** The API server does not add the account's pull secrets to a pod that names its own. */
function usesDefaultPullSecrets({ spec }: Deployment, name: string): boolean {
  const { imagePullSecrets } = spec.template.spec;
  return imagePullSecrets.length === 0 || imagePullSecrets.some((one) => one.name === name);
}

function toPullPlace({ metadata: { namespace }, spec }: Deployment, name: string): PullSecretTarget {
  return { namespace, account: spec.template.spec.serviceAccountName ?? DEFAULT_ACCOUNT, name };
}
