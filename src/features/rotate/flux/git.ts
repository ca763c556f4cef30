import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { isSshAddress } from "../../../clients/git/address.ts";
import {
  type GitAccess,
  createGitEntries,
  openRepository,
  readGitAccess,
} from "../../../cluster/platform/gitops/git-access.ts";
import { runStep } from "../../../support/journal/step.ts";
import { readSecrets } from "../../../cluster/backup/take/create-backup.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import type { PlatformEndpoints } from "../../../cluster/infrastructure/infrastructure.ts";
import { switchFluxLogin } from "./git-secrets.ts";
import { readProgress, runPhase, saveProgress } from "../progress.ts";
import { Secret } from "../../../support/secret.ts";
import type { CastleContext } from "../../../cluster/context/context.ts";
import { assertBackupsReady, recordSecrets, updateSchedule } from "../backups.ts";
import { planNothing, remindToCommit, requireRun, type Rotation, type RotationPlan } from "../rotation.ts";
import { withClusterApi } from "../../../cluster/infrastructure/cluster-access.ts";
import {
  gitProgressShape,
  labGitProgressShape,
  type GitEntries,
} from "../../../formats/secrets/rotation-progress.ts";

const NAME = "git";
const ENTRIES = ["gitops-credentials", "gitops-read-token"] as const;

interface GitRun {
  readonly context: CastleContext;
  readonly run: CastleRun;
  readonly endpoints: PlatformEndpoints;
}

const HOW =
  "create a token at the Git host, and run CASTLE_GIT_TOKEN=USER:TOKEN castle rotate git; for Flux's read-only token, set CASTLE_GIT_READ_TOKEN";

function toAccess({ run: { signal }, endpoints }: GitRun, entries: GitEntries): Promise<GitAccess> {
  const get = (name: string) =>
    Promise.resolve(entries[name] === undefined ? undefined : new Secret(entries[name]));
  return readGitAccess({ store: { get }, signal }, endpoints);
}

/** @param name the entry to log in with; only the first one has to write @throws CastleError gitops/… */
async function tryLogin(git: GitRun, name: string, entry: string): Promise<void> {
  const access = await toAccess(git, { [ENTRIES[0]]: entry });
  const repository = await openRepository(git.run, git.context.env, git.endpoints, access);
  const tip = await repository.fetchTip();
  if (name === ENTRIES[0]) await repository.checkWritable(tip);
}

function isRefusal({ code }: CastleError): boolean {
  return code === "gitops/credentials" || code === "gitops/not-a-repository";
}

function listChanged(entries: GitEntries, others: GitEntries) {
  return Object.entries(entries).filter(([name, entry]) => entry !== others[name]);
}

/** @throws CastleError gitops/… */
async function verifyNew(git: GitRun, next: GitEntries, old: GitEntries): Promise<void> {
  for (const [name, entry] of listChanged(next, old)) {
    await tryLogin(git, name, entry).catch(async (error: unknown) => {
      if (!isFailure(error) || !isRefusal(error)) throw error;
      const { deployKey } = await toAccess(git, next);
      const variable = name === ENTRIES[0] ? "CASTLE_GIT_TOKEN" : "CASTLE_GIT_READ_TOKEN";
      throw new CastleError("gitops/credentials", {
        message: `castle cannot switch to the new ${deployKey === undefined ? "token" : "deploy key"} yet. ${error.message}`,
        hint:
          deployKey === undefined
            ? `check ${variable} and its permissions, then run the command again`
            : `add this deploy key to the repository, with write access, then: castle rotate git\n    ${deployKey}`,
        details: { ...error.details, deployKey },
        cause: error,
      });
    });
  }
}

async function checkOld(git: GitRun, old: GitEntries, current: GitEntries): Promise<readonly string[]> {
  const notes = [];
  const { deployKey } = await toAccess(git, old);
  for (const [name, entry] of listChanged(old, current)) {
    const isReader = name === ENTRIES[1];
    const what =
      deployKey === undefined
        ? `the old ${isReader ? "read-only " : ""}token`
        : `the old deploy key (${deployKey})`;
    try {
      await tryLogin(git, name, entry);
      notes.push(
        `The Git host still accepts ${what}${isReader ? ", or the repository is public" : ""}. Revoke it there; castle rotate git --dry-run checks again`,
      );
    } catch (error) {
      if (!isFailure(error)) throw error;
      notes.push(
        isRefusal(error)
          ? `The Git host refuses ${isReader ? "" : "pushes with "}${what}`
          : `Make sure that ${what} is revoked; the check failed: ${error.message}`,
      );
    }
  }
  return notes;
}

/** `next` is undefined if there is no new token, and no rotation to finish. */
async function readEntries({ context: { env }, run, endpoints }: GitRun) {
  const url = endpoints.repository.outside;
  const stored = [...(await readSecrets(run.store))].filter(([name]) => ENTRIES.some((one) => one === name));
  const current: GitEntries = Object.fromEntries(stored.map(([name, value]) => [name, value.reveal()]));
  const progress = await readProgress(run.store, NAME, gitProgressShape);
  const [token, readToken] = [env["CASTLE_GIT_TOKEN"]?.trim(), env["CASTLE_GIT_READ_TOKEN"]?.trim()].map(
    (text = "") => (text === "" ? undefined : new Secret(text)),
  );
  const given = isSshAddress(url) ? {} : await createGitEntries(run, url, { token, readToken });
  // A shell may still have the old token.
  const fresh = listChanged(Object.fromEntries(listChanged(given, current)), progress?.old ?? {});
  const next =
    fresh.length === 0 ? progress?.next : { ...(progress?.next ?? current), ...Object.fromEntries(fresh) };
  return { current, progress, next, old: progress?.next === undefined ? current : progress.old };
}

async function planOwnServer(git: GitRun): Promise<RotationPlan> {
  const { context, run, endpoints } = git;
  const url = endpoints.repository.outside;
  const { current, progress, next, old } = await readEntries(git);
  const { secret = {} } = await toAccess(git, current);
  if (!("password" in secret || "identity" in secret))
    return planNothing(`castle stores no credentials for ${url}`);
  const resumes = progress?.next !== undefined;
  const earlier = progress === undefined || resumes ? [] : await checkOld(git, progress.old, current);
  if (next === undefined && !isSshAddress(url)) {
    if (earlier.length > 0) return planNothing(...earlier, `For another rotation, ${HOW}`);
    throw new CastleError("command/usage", { message: "The environment has no new Git token", hint: HOW });
  }
  if (next !== undefined) await verifyNew(git, next, old);
  await assertBackupsReady(context, run, NAME);
  return {
    resumes,
    steps: [
      ...(next === undefined
        ? ["generate a deploy key, and stop until you have added it to the repository"]
        : []),
      `use the new ${isSshAddress(url) ? "deploy key" : "token"} for ${url}`,
      "check that Flux fetches the repository",
    ],
    notes: [...earlier, "Only you can revoke the old credential, at the Git host"],
  };
}

function switchFlux({ run, endpoints }: GitRun, old: readonly GitAccess[], { secret = {} }: GitAccess) {
  const change = { url: endpoints.repository.inside, old: old.map((access) => access.secret), next: secret };
  return runStep(run.report, { id: "flux", title: "Repository fetched by Flux" }, async () => ({
    notes: await withClusterApi(run, (api) => switchFluxLogin({ ...run, api }, change)),
    detail: change.url,
  }));
}

async function rotateOwnServer(git: GitRun): Promise<readonly string[]> {
  const { context, run, endpoints } = git;
  const { store, report } = run;
  const found = await readEntries(git);
  const { old, next = await createGitEntries(run, endpoints.repository.outside, {}) } = found;
  await runPhase(report, "new-key", "New credential saved and checked", async () => {
    await saveProgress(store, NAME, { old, next });
    await verifyNew(git, next, old);
    await store.put(
      Object.fromEntries(Object.entries(next).map(([name, entry]) => [name, new Secret(entry)])),
    );
  });
  await updateSchedule(context, run);
  await recordSecrets(context, run, ENTRIES);
  const before = [await toAccess(git, old), await toAccess(git, found.current)];
  const { notes } = await switchFlux(git, before, await toAccess(git, next));
  await saveProgress(store, NAME, { old });
  const kept = Object.keys(next).filter((name) => next[name] === old[name]);
  return [
    ...notes,
    ...(await checkOld(git, old, next)),
    ...kept.map(
      (name) =>
        `The token from ${name === ENTRIES[0] ? "CASTLE_GIT_TOKEN" : "CASTLE_GIT_READ_TOKEN"} was not replaced`,
    ),
    ...remindToCommit(context),
  ];
}

const LAB_NOTE = "Your clones have the old token: castle lab manifests FOLDER updates one";

async function rotateLabServer(
  git: GitRun,
  login: NonNullable<PlatformEndpoints["login"]>,
): Promise<readonly string[]> {
  const { run, endpoints } = git;
  const { store, report, infrastructure } = run;
  const { labToken } = (await readProgress(store, NAME, labGitProgressShape)) ?? {
    labToken: login.token.reveal(),
  };
  await runPhase(report, "new-key", "New token on the lab's Git server", async () => {
    await saveProgress(store, NAME, { labToken });
    await infrastructure.lab?.call("services", { gitToken: "add" });
  });
  const old = await readGitAccess(run, { ...endpoints, login: { ...login, token: new Secret(labToken) } });
  const next = await readGitAccess(run, await infrastructure.platform());
  const { notes } = await switchFlux(git, [old, await readGitAccess(run, endpoints)], next);
  await runPhase(report, "old-key", "Old token removed", async () =>
    infrastructure.lab?.call("services", { gitToken: "drop" }),
  );
  await saveProgress(store, NAME, {});
  return [...notes, LAB_NOTE];
}

export const gitRotation: Rotation = {
  needsApi: true,
  // The lock in the repository needs the new token if the old one is revoked.
  changesPlatform: true,

  async plan(context, found) {
    if (context.castle.gitops === undefined)
      return planNothing(`Cluster ${context.castle.name} has no GitOps repository`);
    const run = requireRun(context, found);
    const endpoints = await run.infrastructure.platform();
    if (endpoints.login === undefined) return planOwnServer({ context, run, endpoints });
    return {
      resumes: (await readProgress(run.store, NAME, labGitProgressShape)) !== undefined,
      steps: [
        "add a new token to the lab's Git server",
        "check that Flux fetches with it",
        "remove the old token",
      ],
      notes: [LAB_NOTE],
    };
  },

  async apply(context, run) {
    const endpoints = await run.infrastructure.platform();
    const git = { context, run, endpoints };
    return endpoints.login === undefined ? rotateOwnServer(git) : rotateLabServer(git, endpoints.login);
  },
};
