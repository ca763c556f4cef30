import { join } from "node:path";
import { acquireClone } from "../../clients/git/cached-clone.ts";
import type { GitCredentials } from "../../clients/git/credentials.ts";
import { Repository, type Tip } from "../../clients/git/repository.ts";
import type { PlatformEndpoints } from "../infrastructure/infrastructure.ts";
import { readGitAccess } from "../platform/gitops/git-access.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import type { Castle } from "../../spec/castle.ts";
import { type HostContext, publishCacheFolder } from "./context.ts";

interface ManifestsAccess {
  readonly url: string;
  readonly branch: string;
  readonly email: string;
  readonly credentials: GitCredentials | undefined;
}

export interface ManifestsOptions {
  /** Fetch the branch immediately, while the caller opens other things. */
  readonly fetchTip?: boolean;
}

/** A clone of the GitOps repository that this run uses alone. */
interface ManifestsClone {
  readonly repository: Repository;
  /** Undefined if it was not fetched, or could not be: the next fetch reports the reason. */
  readonly tip: Promise<Tip | undefined>;
  /** Leaves the clone to the next run. */
  readonly close: () => Promise<void>;
}

export async function openManifests(
  context: HostContext,
  access: ManifestsAccess,
  { fetchTip = false }: ManifestsOptions = {},
): Promise<ManifestsClone> {
  const { url, branch, email, credentials } = access;
  const clone = await acquireClone(join(publishCacheFolder(context), "manifests"), access);
  try {
    const repository = await Repository.open({
      url,
      branch,
      folder: clone.folder,
      environment: context.env,
      author: { name: "castle", email },
      credentials,
      signal: context.signal,
    });
    const tip = fetchTip ? repository.fetchTip().catch(() => undefined) : Promise.resolve(undefined);
    return {
      repository,
      tip,
      close: async () => {
        await tip;
        await clone.release();
      },
    };
  } catch (error) {
    await clone.release();
    throw error;
  }
}

interface CastleManifests extends ManifestsOptions {
  readonly castle: Castle;
  readonly gitops: NonNullable<Castle["gitops"]>;
  readonly store: SecretStore;
  readonly platform: Promise<PlatformEndpoints>;
}

/** The repository of a running cluster, with the credentials of its infrastructure or of its secret store. */
export async function openCastleManifests(
  context: HostContext,
  { castle, gitops, store, platform, ...options }: CastleManifests,
): Promise<ManifestsClone> {
  const endpoints = await platform;
  const { credentials } = await readGitAccess({ store }, endpoints);
  const access = {
    url: endpoints.repository.outside,
    branch: gitops.branch,
    credentials,
    email: `castle@${castle.name}.lan`,
  };
  return openManifests(context, access, options);
}

/** Also for a clone that is still being opened, or could not be. */
export async function closeManifests(opening: Promise<ManifestsClone>): Promise<void> {
  const clone = await opening.catch(() => undefined);
  await clone?.close();
}
