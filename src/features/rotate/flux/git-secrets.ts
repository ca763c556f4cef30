import { findDeployer, GitRepositories, type GitRepository } from "../../../clients/flux/model.ts";
import { normalizeAddress } from "../../../clients/git/address.ts";
import { applyObjects } from "../../../clients/kubernetes/apply.ts";
import { ownSecret } from "../../../clients/kubernetes/castle-secrets.ts";
import { formatId } from "../../../clients/kubernetes/model/meta.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { withApiRetry } from "../../../cluster/infrastructure/cluster-access.ts";
import { GIT_SECRET } from "../../../cluster/platform/gitops/git-access.ts";
import { CREDENTIAL_ENTRIES, getGitCredential } from "../../../cluster/platform/retired-credentials.ts";
import {
  fetchSources,
  type FluxRun,
  type FluxSecret,
  listAll,
  patchSecret,
  readSecretsAt,
  retireCredentials,
} from "./objects.ts";

type Login = Readonly<Record<string, string>>;

const LOGIN_ENTRIES = new Set([...CREDENTIAL_ENTRIES, "username", "identity.pub"]);

interface LoginChange {
  readonly url: string;
  readonly old: readonly (Login | undefined)[];
  readonly next: Login;
}

function holdsLogin({ entries }: FluxSecret, login: Login | undefined): boolean {
  return CREDENTIAL_ENTRIES.some(
    (name) => entries[name] !== undefined && entries[name].trim() === login?.[name]?.trim(),
  );
}

/**
 * Gives Flux the new login, also where the user's own GitRepositories have castle's old one, and waits until it has
 * fetched with it.
 * @returns notes about the user's Secrets
 */
export async function switchFluxLogin(
  run: FluxRun,
  { url, old, next }: LoginChange,
): Promise<readonly string[]> {
  const own = { namespace: FLUX_NAMESPACE, name: GIT_SECRET };
  await withApiRetry(run, () =>
    applyObjects(run.api, [ownSecret(own, next)], { force: true, signal: run.signal }),
  );
  await retireCredentials(run, GIT_SECRET, { old: old.map(getGitCredential), next: getGitCredential(next) });
  const uses = (await listAll(run, GitRepositories)).flatMap((source) => {
    const {
      metadata: { namespace },
      spec: { secretRef },
    } = source;
    return secretRef === undefined ? [] : { source, metadata: { namespace, name: secretRef.name } };
  });
  const isOurs = ({ spec }: GitRepository) => normalizeAddress(spec.url) === normalizeAddress(url);
  const [notes, switched]: [string[], GitRepository[]] = [[], []];
  for (const secret of await readSecretsAt(
    run,
    uses.map(({ metadata }) => metadata),
  )) {
    const id = formatId(secret);
    const sources = uses.filter((use) => formatId(use) === id).map(({ source }) => source);
    const isOld = old.some((login) => holdsLogin(secret, login));
    if (holdsLogin(secret, next)) switched.push(...sources);
    else if (isOld && sources.every(isOurs) && findDeployer(secret.metadata, "Kustomization") === undefined) {
      await patchSecret(
        run,
        secret,
        Object.entries(next).filter(([name]) => LOGIN_ENTRIES.has(name)),
      );
      switched.push(...sources);
    } else if (isOld)
      notes.push(
        `Your Secret ${id} has the old credential, but comes from Git or serves other repositories. Update it before you revoke that`,
      );
    else if (sources.some(isOurs))
      notes.push(
        `Your Secret ${id} has another credential for this repository, which castle does not replace`,
      );
  }
  await fetchSources(run, switched);
  return notes;
}
