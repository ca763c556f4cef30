import { CastleError } from "../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Secrets } from "../../clients/kubernetes/model/core.ts";
import type { Metadata } from "../../clients/kubernetes/model/meta.ts";
import { find } from "../../clients/kubernetes/model/read.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import { SOPS_SECRET } from "../../manifests/platform/flux-sync.ts";
import { SOPS_KEY } from "../../clients/secrets/sops.ts";
import { sha256 } from "../../support/sha256.ts";
import { GIT_SECRET, type GitAccess, readGitAccess } from "./gitops/git-access.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { repositoryFromSpec } from "../infrastructure/infrastructure.ts";
import { queryRunningCluster } from "../infrastructure/cluster-access.ts";
import { RETIRED_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import type { PlatformRun } from "./platform-run.ts";

/** Enough to compare two values without revealing them. */
export function fingerprint(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  return `sha256:${sha256(text).slice(0, 12)}`;
}

export function listRetired({ annotations }: Metadata): readonly string[] {
  return annotations[RETIRED_ANNOTATION]?.split(",").filter(Boolean) ?? [];
}

/** The entries of a Git Secret that can hold the credential itself. */
export const CREDENTIAL_ENTRIES = ["password", "identity"];

export function getGitCredential(login: Readonly<Record<string, string>> | undefined): string | undefined {
  return CREDENTIAL_ENTRIES.map((name) => login?.[name]?.trim()).find((value) => value !== undefined);
}

/**
 * Checks that a store from before a rotation would not give Flux a credential again that may have leaked.
 * @throws CastleError secrets/outdated
 */
export async function assertNotRetired(
  { castle, store, signal }: Pick<PlatformRun, "castle" | "store" | "signal">,
  api: KubernetesApi,
  { secret: login }: Pick<GitAccess, "secret">,
): Promise<void> {
  const pull = `pull ${castle.name}.secrets.age from the computer that ran castle rotate`;
  const credentials = [
    {
      name: SOPS_SECRET,
      title: "SOPS key",
      value: (await store.get(SOPS_KEY))?.reveal(),
      hint: `${pull} sops-key`,
    },
    {
      name: GIT_SECRET,
      title: "Git credential",
      value: getGitCredential(login),
      hint: `${pull} git. If CASTLE_GIT_TOKEN or CASTLE_GIT_READ_TOKEN is set, set it to the new token`,
    },
  ];
  for (const { name, title, value, hint } of credentials) {
    const live = await find(api, Secrets, { namespace: FLUX_NAMESPACE, name, signal });
    if (live === undefined || !listRetired(live.metadata).some((one) => one === fingerprint(value))) continue;
    throw new CastleError("secrets/outdated", {
      message: `This computer has a ${title} that a rotation has replaced, so Flux keeps the newer one`,
      hint,
    });
  }
}

/** Milliseconds for an API that may be down. `up` checks again before it applies Flux's Secrets. */
const ANSWER_TIMEOUT_MS = 2_000;

/** `assertNotRetired` before a change. */
export async function assertFluxCredentialsCurrent(run: PlatformRun): Promise<void> {
  const { gitops } = run.castle;
  if (gitops === undefined || run.platform === undefined) return;
  const provided = { token: run.platform.gitToken, readToken: run.platform.gitReadToken };
  const access =
    gitops.repository === undefined
      ? { secret: undefined }
      : await readGitAccess(run, { repository: repositoryFromSpec(gitops) }, provided);
  await queryRunningCluster(run, (api, signal) =>
    assertNotRetired({ ...run, signal: abortAfter(signal, ANSWER_TIMEOUT_MS) }, api, access),
  );
}
