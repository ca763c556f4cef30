import { copyFile, readFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import type { z } from "zod";
import { addLineage } from "../../formats/backup/origin.ts";
import { readAs } from "../../cluster/backup/files/origin.ts";
import { prepareAccessFile } from "../../cluster/secrets/access.ts";
import { addAccess } from "../../cluster/backup/location/access.ts";
import {
  LOOK_DEADLINE_MS,
  openBackupStorage,
  openStorageAt,
  withStoredAccess,
} from "../../cluster/backup/open-storage.ts";
import { identifyReader, type ReadBackups } from "../../cluster/backup/find-backups.ts";
import type { CastleContext, HostContext } from "../../cluster/context/context.ts";
import { listStoreFiles, openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { parseSpecFile, readSpecText } from "../../cluster/config/spec-file.ts";
import type { Trees } from "./trees.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { Kustomizations } from "../../clients/flux/model.ts";
import { withApi } from "../../clients/kubernetes/api.ts";
import { flattenKubeconfig } from "../../clients/kubernetes/flatten-kubeconfig.ts";
import { currentEntries } from "../../clients/kubernetes/kubeconfig.ts";
import { Secrets } from "../../clients/kubernetes/model/core.ts";
import { find, list } from "../../clients/kubernetes/model/read.ts";
import { SCHEDULE_SECRET } from "../../cluster/backup/take/protection.ts";
import type { VolumeSelection } from "../../spec/castle.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { exists } from "../../support/exists.ts";
import { parseJson } from "../../support/json.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { Secret } from "../../support/secret.ts";
import { type SurveyedClaim, surveyClaims } from "../../cluster/backup/volumes/selection.ts";
import { SCHEDULE_FILES, settingsShape } from "../../formats/backup/schedule.ts";
import { type ClaimSearch, searchBackups } from "./live-backups.ts";

export interface AccessFiles {
  readonly file: string;
  readonly kubeconfig?: string;
}

/** A field is undefined if it could not be read. */
export interface LiveCluster {
  readonly claims?: readonly SurveyedClaim[] | undefined;
  /** Why the claims are unknown. It is published, so it has no addresses. */
  readonly reason?: string;
  readonly backups?: ReadBackups | undefined;
  /** The cluster's name, and the folders that its Flux applies. */
  readonly names?: readonly string[];
}

type Trust = Pick<Trees, "findTrusted">;

const TIMEOUT_MS = 10_000;

/**
 * Reads the bound claims and the backups. A failure is only a warning.
 * @param patterns the claims whose backups are wanted
 */
export async function queryCluster(
  host: HostContext,
  trust: Trust,
  files: AccessFiles,
  patterns: readonly string[],
): Promise<LiveCluster> {
  const signal = abortAfter(host.signal, TIMEOUT_MS);
  const context = { ...host, signal };
  const warn = (subject: string) => (error: unknown) => {
    host.signal.throwIfAborted();
    // A parser's own message may quote a credential.
    const known =
      error instanceof CastleError
        ? error.message.replaceAll(`${scratch.path}/`, "")
        : "a file is missing or invalid";
    const cause = signal.aborted ? `no response within ${TIMEOUT_MS / 1000} s` : known;
    host.report({ type: "warning", message: `Cannot read ${subject}: ${cause}` });
    return undefined;
  };
  const [file, kubeconfig] = [resolve(host.cwd, files.file), files.kubeconfig];
  const scratch = await openScratch("claims");
  try {
    const own = (await exists(file))
      ? await loadTrusted(context, trust, file, scratch.path).catch(warn(files.file))
      : undefined;
    const credentials =
      kubeconfig === undefined
        ? own && prepareAccessFile(own, "kubeconfig").then(({ content }) => content)
        : readKubeconfig(context, trust, resolve(host.cwd, kubeconfig));
    const reading = credentials
      ?.then((secret) => readCluster(secret, own?.castle.backup.volumes, kubeconfig !== undefined, signal))
      .catch(warn("the claims"));
    const bound = Promise.resolve(reading).then((read) => read?.claims);
    const wanted = { patterns, bound, warn: warn("the older backups") };
    const given = kubeconfig === undefined ? undefined : credentials;
    const [cluster, stored, scheduled] = await Promise.all([
      reading,
      own && listConfigured(own, dirname(file), given, wanted).catch(warn("the backups")),
      reading?.then(
        (read) => read?.schedule && listScheduled(context, read.schedule, wanted).catch(warn("the backups")),
      ),
    ]);
    return {
      claims: cluster?.claims,
      backups: cluster?.schedule ? scheduled : stored,
      names: [cluster?.paths ?? [], own?.castle.name ?? []].flat(),
    };
  } finally {
    await scratch.remove();
  }
}

/** A pull request must not choose where credentials go, or which program runs. */
function requireTrusted({ findTrusted }: Trust, path: string): string {
  const trusted = findTrusted(path);
  if (trusted !== undefined) return trusted;
  throw new CastleError("command/usage", {
    message: `this change adds ${basename(path)}, so it is not trusted`,
  });
}

/** @param folder replaces that of castle.yaml, so that nothing is written to the repository */
async function loadTrusted(
  context: HostContext,
  trust: Trust,
  file: string,
  folder: string,
): Promise<CastleContext> {
  const text = await readSpecText(context, requireTrusted(trust, file));
  const spec = await parseSpecFile(context, { file: join(folder, basename(file)), text }, "skip");
  const own = { ...context, ...spec, isTemporary: true };
  const [copy] = listStoreFiles(own);
  const secrets = requireTrusted(trust, join(dirname(file), basename(copy)));
  if (await exists(secrets)) await copyFile(secrets, copy);
  return own;
}

async function readKubeconfig({ signal }: HostContext, trust: Trust, path: string): Promise<Secret> {
  const trusted = requireTrusted(trust, path);
  const kubeconfig = new Secret(await readFile(trusted, "utf8"));
  // The exec plugin of a tracked file would be a program from the repository.
  return trusted === path ? flattenKubeconfig(kubeconfig, { folder: dirname(path), signal }) : kubeconfig;
}

const scheduleShape = settingsShape.pick({
  manifest: true,
  place: true,
  s3: true,
  sftp: true,
  selection: true,
  hypervisor: true,
  lineage: true,
});

async function readCluster(
  kubeconfig: Secret,
  selection: VolumeSelection | undefined,
  needsSchedule: boolean,
  signal: AbortSignal,
) {
  return withApi(kubeconfig, async (api) => {
    const [secret, kustomizations = []] = await Promise.all([
      needsSchedule ? find(api, Secrets, { ...SCHEDULE_SECRET, signal }).catch(ignoreFailure) : undefined,
      list(api, Kustomizations, { signal }).catch(ignoreFailure),
    ]);
    const settings = Buffer.from(secret?.data[SCHEDULE_FILES.settings] ?? "", "base64").toString();
    const schedule = scheduleShape.safeParse(parseJson(settings)).data;
    return {
      schedule,
      claims: await surveyClaims(api, schedule === undefined ? selection : schedule.selection, signal),
      paths: kustomizations.flatMap(({ spec }) => spec.path ?? []),
    };
  });
}

/** Another cluster may have claims of the same names, which the backups of castle.yaml do not protect. */
async function assertSameCluster(own: CastleContext, given: Secret): Promise<void> {
  const [ours, theirs] = [await openSecretStore(own).get("kubeconfig"), given].map(
    (one) => one && currentEntries(one)?.cluster["certificate-authority-data"],
  );
  if (ours !== undefined && ours === theirs) return;
  throw new CastleError("kubernetes/kubeconfig", {
    message:
      ours === undefined
        ? `the secret store has no CA to show that the kubeconfig is for cluster ${own.castle.name}`
        : `the kubeconfig has another CA than cluster ${own.castle.name} has in this checkout; run git pull, or select another castle.yaml with -f`,
  });
}

/**
 * @param folder that of the real castle.yaml
 * @param given the content of --kubeconfig
 */
async function listConfigured(
  own: CastleContext,
  folder: string,
  given: Promise<Secret> | undefined,
  wanted: ClaimSearch,
): Promise<ReadBackups> {
  if (given !== undefined) await assertSameCluster(own, await given);
  const context = { ...(await withStoredAccess(own)), folder };
  const storage = openBackupStorage(context, undefined, LOOK_DEADLINE_MS);
  const found = await searchBackups(
    { storage, castle: own.castle.name },
    await identifyReader(context),
    wanted,
  );
  if (found.backups.length > 0 || !("folder" in storage.location)) return found;
  throw new CastleError("backup/not-found", {
    message: `${storage.description} has none, but another computer may`,
  });
}

async function listScheduled(
  context: HostContext,
  { s3, sftp, place, manifest, hypervisor, lineage }: z.infer<typeof scheduleShape>,
  wanted: ClaimSearch,
): Promise<ReadBackups> {
  const access = s3 ?? sftp;
  const storage = openStorageAt(
    access ? addAccess(context, access) : context,
    place,
    context.cwd,
    LOOK_DEADLINE_MS,
  );
  const { cluster, castle } = manifest;
  const origin = addLineage({ cluster, hypervisor, lineage: lineage?.id, parent: lineage?.parent });
  return searchBackups({ storage, castle }, readAs(origin), wanted);
}
