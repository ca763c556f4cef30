import type { Kustomization } from "../../../clients/flux/model.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { openRepository, readGitAccess } from "../../../cluster/platform/gitops/git-access.ts";
import { saveClusterKeys, saveOwnKeys } from "../../../cluster/platform/sops-secret.ts";
import type { FluxRun } from "./objects.ts";
import { readProgress, runPhase, saveProgress } from "../progress.ts";
import { findSopsFiles, reencryptRepository, type Replacement } from "./sops-files.ts";
import { dropKeys, fetchBranch, type KeyChange, trustKeys, tryDecryption } from "./sops-secrets.ts";
import { deriveRecipient, generateKey } from "../../../clients/secrets/age.ts";
import { includesKey } from "../../../clients/secrets/former-keys.ts";
import {
  listOwnRecipients,
  OWN_KEYS,
  readGivenKeys,
  readOwnKeys,
} from "../../../clients/secrets/own-keys.ts";
import { SOPS_KEY } from "../../../clients/secrets/sops.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { listFileBytes } from "../../../spec/values.ts";
import { Secret } from "../../../support/secret.ts";
import type { CastleContext } from "../../../cluster/context/context.ts";
import { assertBackupsReady, recordSecrets, updateSchedule } from "../backups.ts";
import { planNothing, remindToCommit, requireRun, type Rotation } from "../rotation.ts";
import { withClusterApi } from "../../../cluster/infrastructure/cluster-access.ts";
import { sopsProgressShape } from "../../../formats/secrets/rotation-progress.ts";

const NAME = "sops-key";
const ENTRIES = [SOPS_KEY, OWN_KEYS, "former-sops-keys"] as const;

type Changes = readonly [KeyChange, ...KeyChange[]];

/**
 * Returns the keys to replace, the cluster's first. If CASTLE_SOPS_AGE_KEY is set, each of the user's stored keys that
 * is not in it is replaced by its first key.
 */
async function planChanges(context: CastleContext, store: SecretStore, current: Secret): Promise<Changes> {
  const begun = await readProgress(store, NAME, sopsProgressShape);
  if (begun !== undefined) return begun.changes;
  const given = (await readGivenKeys(context)).filter((key) => !includesKey([current], key));
  const [to] = given;
  const own = (await readOwnKeys(store)).flatMap((from) =>
    to === undefined || includesKey(given, from) ? [] : { from, to },
  );
  return [{ from: current, to: await generateKey() }, ...own];
}

function toReplacements(changes: Changes): Promise<Replacement[]> {
  return Promise.all(
    changes.map(async ({ from, to }) => ({
      key: from,
      from: await deriveRecipient(from),
      to: await deriveRecipient(to),
    })),
  );
}

async function openGit({ env }: CastleContext, run: CastleRun) {
  const endpoints = await run.infrastructure.platform();
  const access = await readGitAccess(run, endpoints);
  const openBranch = (branch: string) => openRepository({ ...run, branch }, env, endpoints, access);
  return {
    url: endpoints.repository.inside,
    repository: await openRepository(run, env, endpoints, access),
    openBranch,
  };
}

async function listNotes(
  context: CastleContext,
  store: SecretStore,
  replacements: readonly Replacement[],
): Promise<readonly string[]> {
  const changed = new Set(replacements.flatMap(({ from, to }) => [from, to]));
  const kept = (await listOwnRecipients(store)).filter((recipient) => !changed.has(recipient));
  const isOld = (bytes: Uint8Array) => replacements.some(({ from }) => Buffer.from(bytes).includes(from));
  const files = [...listFileBytes(context.castle)].flatMap(([name, bytes]) => (isOld(bytes) ? name : []));
  return [
    "The old key still opens the files in Git's history. If it has leaked, change the passwords in them",
    ...(kept.length === 0
      ? []
      : [
          `Flux keeps your keys for ${kept.join(", ")}. To replace them: CASTLE_SOPS_AGE_KEY=NEW-KEY-FILE castle rotate sops-key`,
        ]),
    ...(files.length === 0
      ? []
      : [
          `castle.yaml refers to ${files.join(", ")}. castle still opens such files with the old key; re-encrypt those outside the GitOps repository yourself`,
        ]),
    ...remindToCommit(context),
  ];
}

/** Puts the old keys back if a Kustomization with files from elsewhere needs them. @throws CastleError secrets/unreadable */
async function dropUnlessNeeded(
  run: CastleRun & FluxRun,
  changes: Changes,
  others: readonly Kustomization[],
): Promise<readonly string[]> {
  const before = await tryDecryption(run, others);
  const notes = await dropKeys(run, changes);
  try {
    const { failed, untried } = await tryDecryption(run, others);
    const broken = failed.filter((id) => !before.failed.includes(id));
    if (broken.length === 0)
      return [
        ...notes,
        ...untried.map((id) => `Kustomization ${id} is suspended or waiting, so its files were not checked`),
      ];
    const recipients = (await toReplacements(changes)).map(({ from, to }) => `${to} instead of ${from}`);
    throw new CastleError("secrets/unreadable", {
      message: `Flux keeps the old key, because Kustomization ${broken.join(", ")} needs it for files outside the GitOps branch`,
      hint: `encrypt them for ${recipients.join(", and ")}; then: castle rotate sops-key`,
    });
  } catch (error) {
    if (isFailure(error)) await trustKeys(run, changes);
    throw error;
  }
}

export const sopsKeyRotation: Rotation = {
  needsApi: true,
  async plan(context, found) {
    const nothing = planNothing(
      `Cluster ${context.castle.name} has no SOPS key: castle up creates one for a cluster with gitops`,
    );
    if (context.castle.gitops === undefined) return nothing;
    const run = requireRun(context, found);
    const current = await run.store.get(SOPS_KEY);
    if (current === undefined) return nothing;
    const replacements = await toReplacements(await planChanges(context, run.store, current));
    await assertBackupsReady(context, run, NAME);
    const { repository } = await openGit(context, run);
    const old = replacements.map(({ from }) => from);
    const paths = (await findSopsFiles(repository, await repository.fetchTip(), old)).map(({ path }) => path);
    return {
      resumes: (await readProgress(run.store, NAME, sopsProgressShape)) !== undefined,
      steps: [
        "give Flux a new key",
        ...replacements.slice(1).map(({ from, to }) => `replace your key for ${from} with the one for ${to}`),
        ...(paths.length === 0
          ? []
          : [`re-encrypt ${paths.join(", ")} with sops, and push to ${repository.remote.branch}`]),
        `remove the key for ${old.join(", ")} from Flux`,
      ],
      notes: await listNotes(context, run.store, replacements),
    };
  },

  apply: (context, run) =>
    withClusterApi(run, async (api) => {
      const { store, report } = run;
      const flux = { ...run, api };
      const current = await store.get(SOPS_KEY);
      if (current === undefined) return [];
      const changes = await planChanges(context, store, current);
      const replacements = await toReplacements(changes);
      const recipient = await deriveRecipient(changes[0].to);
      const updateBackups = () =>
        updateSchedule(context, run).then(() => recordSecrets(context, run, ENTRIES));
      await runPhase(report, "new-key", "New key saved and given to Flux", async () => {
        await saveProgress(store, NAME, {
          changes: changes.map(({ from, to }) => ({ from: from.reveal(), to: to.reveal() })),
        });
        await saveClusterKeys(run);
        await saveOwnKeys(run, await readGivenKeys(context));
        await trustKeys(flux, changes);
      });
      // Every backup needs the new key before a file in Git does.
      await updateBackups();
      const { url, repository, openBranch } = await openGit(context, run);
      await runStep(report, { id: "files", title: "Files re-encrypted" }, async () => ({
        detail: `${(await reencryptRepository(context, repository, replacements, openBranch)).length}`,
      }));
      const { notes } = await runStep(
        report,
        { id: "old-key", title: "Old key removed from Flux" },
        async () => ({
          notes: await dropUnlessNeeded(
            flux,
            changes,
            await fetchBranch(flux, { ...repository.remote, url }),
          ),
          detail: replacements.map(({ from }) => from).join(", "),
        }),
      );
      await updateBackups();
      await saveProgress(store, NAME, {});
      return [
        `Encrypt new files with: sops encrypt --age ${recipient}`,
        ...notes,
        ...(await listNotes(context, store, replacements)),
      ];
    }),
};
