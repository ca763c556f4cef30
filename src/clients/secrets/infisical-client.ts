import { once } from "node:events";
import type { InfisicalSDK } from "@infisical/sdk";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Secret } from "../../support/secret.ts";
import { MINUTE_MS } from "../../support/units.ts";
import {
  type InfisicalPlace,
  type InfisicalTask,
  isTokenRejected,
  toInfisicalError,
  unreachableError,
} from "./infisical-failure.ts";

const STATUS_TIMEOUT_MS = 4_000;
/**
 * Longer than the 15 s for which the SDK retries after a 429, and shorter than the minute it waits for an unresponsive
 * server.
 */
const CALL_TIMEOUT_MS = 20_000;

/** The Universal Auth credentials of a machine identity. */
export interface InfisicalCredentials {
  readonly clientId: string;
  readonly clientSecret: Secret;
}

/** @throws CastleError secrets/refused, secrets/unreachable */
export type CallInfisical = <T>(
  task: InfisicalTask,
  call: (client: InfisicalSDK) => Promise<T>,
) => Promise<T>;

/** The logins of this process, also the rejected ones: three of those lock the identity for everyone who uses it. */
const logins = new Map<string, { readonly client: Promise<InfisicalSDK>; expires: number }>();

/** @throws CastleError secrets/unreachable, secrets/refused */
export async function connectInfisical(
  place: InfisicalPlace,
  credentials: InfisicalCredentials,
): Promise<CallInfisical> {
  await assertAnswers(place);
  return async (task, call) => {
    const attempt = (client: InfisicalSDK) => withDeadline(place, task, () => call(client));
    const login = ensureLogin(place, credentials);
    return attempt(await login.client).catch(async (error: unknown) => {
      if (!isTokenRejected(error)) throw error;
      // A token may expire during a run. Log in once more; a second rejection is final.
      login.expires = 0;
      return attempt(await ensureLogin(place, credentials).client);
    });
  };
}

function ensureLogin(place: InfisicalPlace, { clientId, clientSecret }: InfisicalCredentials) {
  const key = [place.url, clientId, clientSecret.reveal()].join(" ");
  const known = logins.get(key);
  if (known !== undefined && Date.now() < known.expires) return known;
  const client = import("@infisical/sdk").then(({ InfisicalSDK }) =>
    withDeadline(place, "login", () =>
      new InfisicalSDK({ siteUrl: place.url })
        .auth()
        .universalAuth.login({ clientId, clientSecret: clientSecret.reveal() }),
    ),
  );
  const login = { client, expires: Infinity };
  client.catch(({ details }: Partial<CastleError>) => {
    // Wrong credentials stay wrong, but a lockout ends, and a failed server may work again.
    if (details?.["locked"] === true) login.expires = Date.now() + MINUTE_MS;
    else if (details?.["status"] !== 401) login.expires = 0;
  });
  logins.set(key, login);
  return login;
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
  const deadline = once(late, "abort").then(() => {
    throw unreachableError(place, `timed out after ${CALL_TIMEOUT_MS / 1000} s`);
  });
  try {
    return await Promise.race([call(), deadline]);
  } catch (error) {
    throw toInfisicalError(place, task, error);
  }
}
