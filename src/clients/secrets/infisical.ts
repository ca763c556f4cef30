import type { InfisicalSDK } from "@infisical/sdk";
import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import {
  approvalPendingError,
  type InfisicalPlace,
  type InfisicalTask,
  isTokenRejected,
  toInfisicalError,
  unknownEnvironmentError,
  unreachableError,
  unreadableError,
} from "./infisical-failure.ts";
import { type SecretStore, assertSameCastle } from "./store.ts";
import { z } from "zod";

export interface InfisicalSettings {
  /** Infisical's cloud by default. */
  readonly url?: string | undefined;
  readonly project: string;
  readonly environment: string;
  readonly castle: string;
  /**
   * Returns the Universal Auth credentials of a machine identity.
   * @throws CastleError secrets/credentials
   */
  readonly login: () => { readonly clientId: string; readonly clientSecret: Secret };
}

const CLOUD = "https://app.infisical.com";
const STATUS_TIMEOUT_MS = 4_000;
/**
 * Longer than the 15 s for which the SDK retries after a 429, and shorter than the minute it waits for an unresponsive
 * server.
 */
const CALL_TIMEOUT_MS = 20_000;

interface Entry {
  readonly value: string;
  readonly kept: string;
}
interface Session {
  /** With the token of a login. */
  readonly client: InfisicalSDK;
  readonly entries: Map<string, Entry>;
}

/** A store in Infisical, with one entry per secret and one folder per cluster, so one project can serve many clusters. */
export function infisicalStore(settings: InfisicalSettings): SecretStore {
  const { project, environment, castle } = settings;
  const url = (settings.url ?? CLOUD).replace(/(\/api)?\/*$/, "");
  const place: InfisicalPlace = { url, project, environment, path: `/castle/${castle}` };
  let opened: Promise<Session> | undefined;
  let writing: Promise<unknown> = Promise.resolve();

  const session = async (): Promise<Session> => {
    opened ??= openSession(place, settings.login);
    return opened.catch((error: unknown) => {
      opened = undefined;
      throw error;
    });
  };
  /** A token may expire during a run. Log in once more; a second rejection is final. */
  const ask = async <T>(task: InfisicalTask, call: (client: InfisicalSDK) => Promise<T>): Promise<T> => {
    const { client } = await session();
    try {
      return await withDeadline(place, task, () => call(client));
    } catch (error) {
      if (!isTokenRejected(error)) throw error;
    }
    opened = undefined;
    const renewed = await session();
    return withDeadline(place, task, () => call(renewed.client));
  };
  /** @param isRetry a concurrent change was already handled once, so do not retry again */
  const write = async (name: string, secret: Secret, isRetry = false): Promise<void> => {
    const known = (await session()).entries.get(name)?.value;
    if (known === secret.reveal()) return;
    if (name === "talos-secrets") {
      const { entries } = await session();
      assertSameCastle(describe(place), known, secret, (former) => entries.get(former)?.value);
    }
    const change = { projectId: project, environment, secretPath: place.path, secretValue: secret.reveal() };
    const done = await ask("write", (client) =>
      known === undefined
        ? client.secrets().createSecret(name, change)
        : client.secrets().updateSecret(name, change),
    ).catch((error: unknown) => {
      const isOutdated =
        known === undefined ? hasStatus(error, 400, /exist/i) : hasStatus(error, 404, /secret with/i);
      if (!isOutdated) throw error;
      if (isRetry) throw known === undefined ? unreadableError(place, name) : error;
      // Another client was faster: read what it wrote.
      opened = undefined;
      return undefined;
    });
    if (done === undefined) {
      await write(name, secret, true);
      return;
    }
    if (!("secret" in done)) throw approvalPendingError(place, name);
    const { entries } = await session();
    entries.set(name, { value: secret.reveal(), kept: done.secret.updatedAt });
    // Machines are about to be created with this secret, so verify that it can be read back.
    if (name === "talos-secrets" && known === undefined) {
      const found = await ask("read", (client) => readEntries(place, client));
      if (!found.has(name)) throw unreadableError(place, name);
    }
  };
  const ensureFolder = async (): Promise<void> => {
    const parent = { projectId: project, environment, path: "/castle" };
    const folders = await ask("read", (client) => client.folders().listFolders(parent));
    // If the folder exists already, castle needs no right to create one.
    if (folders.some(({ name }) => name === castle)) return;
    await ask("folder", (client) => client.folders().create({ ...parent, name: castle }));
  };
  const writeAll = async (values: readonly (readonly [string, Secret | undefined])[]): Promise<void> => {
    if ((await session()).entries.size === 0) await ensureFolder();
    // The cluster's identity is written first: if it is rejected, no other secret of this cluster may be stored there.
    for (const [name, secret] of values.toSorted(([one], [other]) => rank(one) - rank(other))) {
      if (secret !== undefined) await write(name, secret);
    }
  };
  return {
    description: describe(place),
    get: async (name) => {
      const value = (await session()).entries.get(name)?.value;
      return value === undefined ? undefined : new Secret(value);
    },
    put: async (values) => {
      const turn = writing.then(() => writeAll(Object.entries(values)));
      writing = turn.catch(() => {});
      await turn;
    },
    list: async () =>
      [...(await session()).entries]
        .map(([name, { kept }]) => ({ name, kept, pending: false }))
        .sort((one, other) => one.name.localeCompare(other.name)),
    sync: () => Promise.resolve([]),
  };
}

/** Write order: the former identity, the current identity, then the rest. */
function rank(name: string): number {
  if (name.startsWith("former-")) return 0;
  return name === "talos-secrets" ? 1 : 2;
}

function describe({ url, project, environment, path }: InfisicalPlace): string {
  return `Infisical ${url}, project ${project}, ${environment}:${path}`;
}

/** Logs in and reads the cluster's folder, once for all calls of this process. */
async function openSession(place: InfisicalPlace, login: InfisicalSettings["login"]): Promise<Session> {
  const { clientId, clientSecret } = login();
  await assertAnswers(place);
  const { InfisicalSDK } = await import("@infisical/sdk");
  const sdk = new InfisicalSDK({ siteUrl: place.url });
  const client = await withDeadline(place, "login", () =>
    sdk.auth().universalAuth.login({ clientId, clientSecret: clientSecret.reveal() }),
  );
  return { client, entries: await readEntries(place, client) };
}

async function readEntries(place: InfisicalPlace, client: InfisicalSDK): Promise<Map<string, Entry>> {
  const { project: projectId, environment, path: secretPath } = place;
  const found = await withDeadline(place, "read", () =>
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
    await withDeadline(place, "read", () => assertEnvironment(place, client));
    return { secrets: [] };
  });
  const hidden = found.secrets.find(({ secretValueHidden }) => secretValueHidden);
  if (hidden !== undefined) throw unreadableError(place, hidden.secretKey);
  return new Map(
    found.secrets.map(({ secretKey, secretValue, updatedAt }) => [
      secretKey,
      { value: secretValue, kept: updatedAt },
    ]),
  );
}

/** A request of our own comes first: without a server, the SDK's timers would keep the process alive. */
async function assertAnswers(place: InfisicalPlace): Promise<void> {
  try {
    const answer = await fetch(`${place.url}/api/status`, {
      signal: AbortSignal.timeout(STATUS_TIMEOUT_MS),
      redirect: "manual",
    });
    await answer.body?.cancel();
  } catch (error) {
    const reason = error instanceof Error && error.cause instanceof Error ? error.cause : error;
    const code = reason instanceof Error && "code" in reason ? String(reason.code) : "";
    if (/CERT|SELF_SIGNED|UNABLE_TO_VERIFY/.test(code)) throw untrusted(place, code, error);
    throw unreachableError(place, reason instanceof Error ? reason.message : String(reason), error);
  }
}

function untrusted({ url }: InfisicalPlace, code: string, cause: unknown): CastleError {
  return new CastleError("secrets/refused", {
    message: `The certificate of Infisical at ${url} is not trusted: ${code}`,
    hint: "set NODE_EXTRA_CA_CERTS=/path/to/ca.pem to trust its certificate authority",
    cause,
  });
}

async function withDeadline<T>(
  place: InfisicalPlace,
  task: InfisicalTask,
  call: () => Promise<T>,
): Promise<T> {
  const late = AbortSignal.timeout(CALL_TIMEOUT_MS);
  const deadline = new Promise<never>((_resolve, reject) => {
    late.addEventListener(
      "abort",
      () => reject(unreachableError(place, `timed out after ${CALL_TIMEOUT_MS / 1000} s`)),
      {
        once: true,
      },
    );
  });
  try {
    return await Promise.race([call(), deadline]);
  } catch (error) {
    throw toInfisicalError(place, task, error);
  }
}

function hasStatus(error: unknown, status: number, words: RegExp): boolean {
  if (!(error instanceof CastleError) || error.code !== "secrets/refused") return false;
  return error.details["status"] === status && words.test(error.message);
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
