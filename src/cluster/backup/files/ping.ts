import { setTimeout as delay } from "node:timers/promises";
import { connect as connectTcp, isIP } from "node:net";
import { connect as connectTls } from "node:tls";
import { once } from "node:events";
import { z } from "zod";
import type { Secret } from "../../../support/secret.ts";
import { describeUnprotected } from "./claims.ts";
import type { BackupVolumes } from "../../../formats/backup/contents.ts";
import type { DataLoss } from "./choose-copy.ts";
import type { WarningEvent } from "../../../support/journal/step.ts";

const TIMEOUT_MS = 10_000;
const RETRY_DELAYS_MS = [1_000, 5_000];

export const NO_CHECK = "the monitor has no such check";

/** A `reason` never quotes the URL, which is a secret, or the response, which may repeat the URL. */
export const pingResultShape = z.discriminatedUnion("state", [
  z.object({ state: z.enum(["accepted", "reachable"]) }),
  z.object({ state: z.literal("failed"), reason: z.string() }),
  // `loss` names the claims that have lost data. It is also the reason, unless there is another one.
  z.object({ state: z.literal("withheld"), reason: z.string(), loss: z.string().optional() }),
]);
export type PingResult = z.infer<typeof pingResultShape>;

interface Outcome {
  readonly volumes: BackupVolumes | undefined;
  readonly losses: readonly DataLoss[];
}

/** Undefined if the backup has the data of every claim that is not excluded, and none has lost its data. */
export function withholdPing({ volumes, losses }: Outcome): PingResult | undefined {
  // A pod's termination message has room for 4 KiB.
  const names = losses.slice(0, 3).map(({ claim }) => claim);
  const more = losses.length > names.length ? ` and ${losses.length - names.length} more` : "";
  const loss = names.length === 0 ? undefined : `most of the data of ${names.join(", ")}${more} is gone`;
  const lack = (volumes?.missing.length ?? 0) > 0 ? "a volume is missing" : describeUnprotected(volumes);
  const reason = lack ?? loss;
  return reason === undefined ? undefined : { state: "withheld", reason, ...(loss && { loss }) };
}

/**
 * Reports a backup to an outside monitor, unless `withholdPing` objects. Never throws.
 * @param token makes the request a POST with this bearer token
 */
export async function sendPing(
  url: Secret,
  backup: Outcome | undefined,
  signal: AbortSignal,
  token?: Secret,
): Promise<PingResult> {
  const withheld = backup && withholdPing(backup);
  return withheld ?? callUrl(url, signal, { token });
}

/** A request with a body or a token is a POST. */
export interface Payload {
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly token?: Secret | undefined;
}

/** Tries up to three times, unless the server refuses the request. Never throws. */
export async function callUrl(url: Secret, signal: AbortSignal, payload: Payload): Promise<PingResult> {
  let result = await request(url.reveal(), signal, payload);
  for (const pause of RETRY_DELAYS_MS) {
    if (
      result.state !== "failed" ||
      result.reason === NO_CHECK ||
      /^HTTP (?:3|4(?!08|29))/.test(result.reason)
    )
      break;
    await delay(pause, undefined, { signal }).catch(() => undefined);
    result = await request(url.reveal(), signal, payload);
  }
  return result;
}

/**
 * Tests a ping's URL without reporting a backup. Healthchecks takes a log entry. Other monitors count any request as a
 * success, so they only get a connection. Never throws.
 */
export async function probePing(address: Secret, signal: AbortSignal): Promise<PingResult> {
  try {
    const url = new URL(address.reveal());
    if (isHealthchecks(url)) {
      url.pathname = url.pathname.replace(/\/?$/, "/log");
      return await request(url.href, signal, { body: "castle alerts test" });
    }
    const host = url.hostname.replaceAll(/[[\]]/g, "");
    const isSecure = url.protocol === "https:";
    const port = Number(url.port || (isSecure ? 443 : 80));
    const socket = isSecure
      ? connectTls({ host, port, ...(isIP(host) === 0 && { servername: host }) })
      : connectTcp({ host, port });
    await once(socket, isSecure ? "secureConnect" : "connect", { signal: limit(signal) }).finally(() =>
      socket.destroy(),
    );
    return { state: "reachable" };
  } catch (error) {
    return describeFailure(error);
  }
}

/** The hosted service, or a server of your own. */
export function isHealthchecks({ hostname, pathname }: URL): boolean {
  const check = String.raw`(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[-\w]{22}/[-\w]+)/?$`;
  return new RegExp(`^${hostname === "hc-ping.com" ? "" : "/ping"}/${check}`, "i").test(pathname);
}

function limit(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
}

async function request(
  address: string,
  signal: AbortSignal,
  { body, headers, token }: Payload,
): Promise<PingResult> {
  try {
    const url = new URL(address);
    // fetch refuses a URL with a login.
    const login = decodeURIComponent(`${url.username}:${url.password}`);
    [url.username, url.password] = ["", ""];
    const response = await fetch(url, {
      ...(body !== undefined && { method: "POST", body }),
      ...(token && { method: "POST" }),
      headers: {
        ...headers,
        ...(login !== ":" && { authorization: `Basic ${Buffer.from(login).toString("base64")}` }),
        ...(token && { authorization: `Bearer ${token.reveal()}` }),
      },
      // A proxy that redirects to its login page has not passed the ping on.
      redirect: "manual",
      signal: limit(signal),
    });
    const reader = response.body?.getReader();
    const start = Buffer.from((await reader?.read())?.value ?? "").toString();
    await reader?.cancel();
    if (!response.ok) return { state: "failed", reason: `HTTP ${response.status}` };
    // Healthchecks reports these with status 200.
    if (start.startsWith("OK (not found)")) return { state: "failed", reason: NO_CHECK };
    if (start.startsWith("OK (rate limited)")) return { state: "failed", reason: "rate limited" };
    return { state: "accepted" };
  } catch (error) {
    return describeFailure(error);
  }
}

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ENOTFOUND: "no such host",
  EAI_AGAIN: "the DNS lookup failed",
};

function describeFailure(error: unknown): PingResult {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const { name, code } =
    z.object({ name: z.string(), code: z.unknown() }).partial().safeParse(cause).data ?? {};
  if (name === "TimeoutError")
    return { state: "failed", reason: `no response within ${TIMEOUT_MS / 1000} s` };
  return {
    state: "failed",
    reason: typeof code === "string" ? (REASONS[code] ?? code) : "the request failed",
  };
}

export function warnOfPing({ state, reason }: Extract<PingResult, { reason: string }>): WarningEvent {
  return {
    type: "warning",
    message: `The backup is stored, but backup.ping ${state === "failed" ? "failed" : "was not called"}: ${reason}`,
    hint: state === "failed" ? "castle alerts test" : "castle health",
  } as const;
}
