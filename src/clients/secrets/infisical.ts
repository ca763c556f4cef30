import type { InfisicalSDK } from "@infisical/sdk";
import type { CastleError } from "../../support/errors/castle-error.ts";
import { createLimiter } from "../../support/limiter.ts";
import { Secret } from "../../support/secret.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { Report } from "../../support/journal/step.ts";
import { type CallInfisical, connectInfisical, type InfisicalCredentials } from "./infisical-client.ts";
import {
  approvalPendingError,
  type InfisicalPlace,
  isOutage,
  tooLargeError,
  unexpectedAnswerError,
  unknownEnvironmentError,
  unreadableError,
  unwrittenError,
} from "./infisical-failure.ts";
import { decodeValue, encodeValue, fitsInfisical } from "../../formats/secrets/infisical-value.ts";
import { type SecretStore, assertSameCastle } from "./store.ts";
import { z } from "zod";

export interface InfisicalSettings {
  /** Infisical's cloud by default. */
  readonly url?: string | undefined;
  readonly project: string;
  readonly environment: string;
  readonly castle: string;
  /** @throws CastleError secrets/credentials */
  readonly login: () => InfisicalCredentials;
  readonly report?: Report;
}

const CLOUD = "https://app.infisical.com";

const secretShape = z.object({
  secretKey: z.string(),
  secretValue: z.string(),
  secretValueHidden: z.boolean().optional(),
  secretComment: z.string().nullish(),
  updatedAt: z.iso.datetime({ offset: true }),
});
const listShape = z.object({ secrets: z.array(secretShape) });
const writeShape = z.object({ secret: secretShape.optional() });
const foldersShape = z.array(z.object({ name: z.string() }));

interface Entry {
  readonly value: string;
  readonly comment: string | undefined;
  readonly kept: string;
}
interface Session {
  readonly call: CallInfisical;
  readonly entries: Map<string, Entry>;
}

/** A store in Infisical, with one entry per secret and one folder per cluster, so one project can serve many clusters. */
export function infisicalStore(settings: InfisicalSettings): SecretStore {
  const { project, environment, castle } = settings;
  const url = (settings.url ?? CLOUD).replace(/(\/api)?\/*$/, "");
  const place: InfisicalPlace = { url, project, environment, path: `/castle/${castle}` };
  let opened: Promise<Session> | undefined;
  const enqueue = createLimiter(1);

  const session = async (): Promise<Session> => {
    opened ??= openSession(place, settings.login);
    return opened.catch((error: unknown) => {
      opened = undefined;
      throw error;
    });
  };
  const ask: CallInfisical = async (task, call) => (await session()).call(task, call);
  /** @param isRetry a concurrent change was already handled once, so do not retry again */
  const write = async (name: string, secret: Secret, isRetry = false): Promise<void> => {
    const { entries } = await session();
    const [known, value] = [entries.get(name), secret.reveal()];
    if (known?.value === value) return;
    if (name === "talos-secrets")
      assertSameCastle(describe(place), known?.value, secret, (former) => entries.get(former)?.value);
    if (!fitsInfisical(value)) throw tooLargeError();
    const change = {
      projectId: project,
      environment,
      secretPath: place.path,
      ...encodeValue(value, known?.comment),
    };
    const done = await ask("write", (client) =>
      known === undefined
        ? client.secrets().createSecret(name, change)
        : client.secrets().updateSecret(name, change),
    ).catch((error: unknown) => {
      const isTaken = hasStatus(error, 400, /exist/i);
      // Some versions answer the loser of two simultaneous creations with 500.
      const isOutdated =
        known === undefined ? isTaken || hasStatus(error, 500) : hasStatus(error, 404, /secret with/i);
      if (isRetry && isTaken) throw unreadableError(place, name);
      if (isRetry || !isOutdated) throw error;
      // Another client may have been faster: read what it wrote.
      opened = undefined;
      return "outdated" as const;
    });
    if (done === "outdated") return write(name, secret, true);
    const { secret: stored } = parseAnswer(place, writeShape, done);
    if (stored === undefined) throw approvalPendingError(place, name);
    if (stored.secretValueHidden !== true && stored.secretValue !== change.secretValue)
      throw unexpectedAnswerError(place, "the stored value differs from the one that was sent");
    entries.set(name, { value, comment: change.secretComment ?? known?.comment, kept: stored.updatedAt });
    if (change.secretValue !== value) {
      const message = `${name} is stored encoded, because Infisical trims white space. Other programs would use the encoded text`;
      const hint = "update castle on every computer, or remove the white space from both ends of the value";
      settings.report?.({ type: "warning", message, hint });
    }
    // Machines are about to be created with this secret, so verify that it can be read back.
    if (name === "talos-secrets" && known === undefined && !(await readEntries(place, ask)).has(name))
      throw unreadableError(place, name);
  };
  const ensureFolder = async (): Promise<void> => {
    const parent = { projectId: project, environment, path: "/castle" };
    const folders = await ask("read", (client) => client.folders().listFolders(parent));
    // If the folder exists already, castle needs no right to create one.
    if (parseAnswer(place, foldersShape, folders).some(({ name }) => name === castle)) return;
    await ask("folder", (client) => client.folders().create({ ...parent, name: castle })).catch(
      (error: unknown) => {
        if (!hasStatus(error, 400, /already exist/i)) throw error;
      },
    );
  };
  const writeAll = async (values: readonly (readonly [string, Secret | undefined])[]): Promise<void> => {
    if ((await session()).entries.size === 0) await ensureFolder();
    const failures = new Map<string, CastleError>();
    const unwritten: string[] = [];
    for (const [name, secret] of values.toSorted(([one], [other]) => rank(one) - rank(other))) {
      if (secret === undefined) continue;
      if ([...failures].some(([failed, error]) => isBlocked(name, failed, error))) unwritten.push(name);
      else
        await write(name, secret).catch((error: unknown) => {
          if (!isFailure(error) || error.code === "secrets/conflict") throw error;
          failures.set(name, error);
          unwritten.push(name);
        });
    }
    const [first] = failures;
    if (first !== undefined) throw unwrittenError(...first, unwritten);
  };
  return {
    description: describe(place),
    get: async (name) => {
      const value = (await session()).entries.get(name)?.value;
      return value === undefined ? undefined : new Secret(value);
    },
    put: (values) => enqueue(() => writeAll(Object.entries(values))),
    list: async () =>
      [...(await session()).entries]
        .map(([name, { kept }]) => ({ name, kept, pending: false }))
        .sort((one, other) => one.name.localeCompare(other.name)),
    sync: () => Promise.resolve([]),
  };
}

/** Write order: replaced keys, the cluster's identity, copies of values, and then the rest. */
function rank(name: string): number {
  if (name.startsWith("former-")) return 0;
  if (name === "talos-secrets") return 1;
  return /-(former|conflict)-\d{8}T/.test(name) ? 2 : 3;
}

/**
 * Whether a failed write holds back a later one. If the identity is rejected, the folder may be another cluster's. And
 * an entry is overwritten only after its copy, unless that is too large to have come from Infisical.
 */
function isBlocked(name: string, failed: string, error: CastleError): boolean {
  if (rank(failed) < 2 || isOutage(error)) return true;
  const original = /^value-(.+)-(former|conflict)-\d{8}T/.exec(failed)?.[1];
  return original === name.replace(/^value-/, "") && !hasStatus(error, 413);
}

function describe({ url, project, environment, path }: InfisicalPlace): string {
  return `Infisical ${url}, project ${project}, ${environment}:${path}`;
}

/** Reads the cluster's folder, once for all calls of a store. */
async function openSession(place: InfisicalPlace, login: InfisicalSettings["login"]): Promise<Session> {
  const call = await connectInfisical(place, login());
  return { call, entries: await readEntries(place, call) };
}

async function readEntries(place: InfisicalPlace, call: CallInfisical): Promise<Map<string, Entry>> {
  const { project: projectId, environment, path: secretPath } = place;
  const found = await call("read", (client) =>
    client.secrets().listSecrets({
      projectId,
      environment,
      secretPath,
      // Treat ${…} in values as literal text.
      expandSecretReferences: false,
      includeImports: false,
      recursive: false,
    }),
  ).catch(async (error: unknown) => {
    if (!hasStatus(error, 404, /folder/i)) throw error;
    // The response is ambiguous: either the cluster has no secrets yet, or the environment does not exist.
    await call("read", (client) => assertEnvironment(place, client));
    return { secrets: [] };
  });
  const { secrets } = parseAnswer(place, listShape, found);
  const hidden = secrets.find(({ secretValueHidden }) => secretValueHidden);
  if (hidden !== undefined) throw unreadableError(place, hidden.secretKey);
  return new Map(
    secrets.map((one) => [
      one.secretKey,
      { value: decodeValue(one), comment: one.secretComment ?? undefined, kept: one.updatedAt },
    ]),
  );
}

function parseAnswer<T>(place: InfisicalPlace, shape: z.ZodType<T>, answer: unknown): T {
  const { data, error } = shape.safeParse(answer);
  if (error === undefined) return data;
  throw unexpectedAnswerError(place, `it has no valid ${error.issues[0]?.path.join(".") || "JSON"}`);
}

function hasStatus(error: unknown, status: number, words?: RegExp): boolean {
  return isFailure(error) && error.details["status"] === status && (words?.test(error.message) ?? true);
}

const LOOK_TIMEOUT_MS = 4_000;

const projectShape = z.object({
  workspace: z.object({ environments: z.array(z.object({ slug: z.string() })) }),
});

/** Any project member can list folders, and that call distinguishes a missing environment. */
async function assertEnvironment(place: InfisicalPlace, client: InfisicalSDK): Promise<void> {
  const { project: projectId, environment } = place;
  try {
    await client.folders().listFolders({ projectId, environment, path: "/" });
  } catch (error) {
    if (!(error instanceof Error) || !/StatusCode=404\].*environment/i.test(error.message)) throw error;
    throw unknownEnvironmentError(place, await listEnvironments(place, client), error);
  }
}

/** The SDK cannot list environments. @returns an empty list if Infisical does not provide them */
async function listEnvironments(
  { url, project }: InfisicalPlace,
  client: InfisicalSDK,
): Promise<readonly string[]> {
  try {
    const answer = await fetch(`${url}/api/v1/workspace/${encodeURIComponent(project)}`, {
      headers: { authorization: `Bearer ${client.auth().getAccessToken() ?? ""}` },
      signal: AbortSignal.timeout(LOOK_TIMEOUT_MS),
      redirect: "error",
    });
    const { workspace } = projectShape.parse(await answer.json());
    return workspace.environments.map(({ slug }) => slug);
  } catch {
    return [];
  }
}
