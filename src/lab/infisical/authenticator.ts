import { createHmac, randomUUID, timingSafeEqual } from "node:crypto";
import { invalidToken, rateLimitExceeded, unauthorized } from "./api-error.ts";
import type { InfisicalSettings } from "./settings.ts";
import { MINUTE_MS } from "../../support/units.ts";

/** The project that the stand-in has, and the machine identity that may use it. */
export interface InfisicalIdentity {
  readonly project: string;
  readonly clientId: string;
  readonly clientSecret: string;
}

export interface AccessToken {
  readonly accessToken: string;
  readonly expiresIn: number;
  readonly accessTokenMaxTTL: number;
  readonly tokenType: string;
}

/** Authentication: logins with their lockout, tokens with their expiry, and the rate limit. */
export class Authenticator {
  readonly #identity: InfisicalIdentity;
  #failures = 0;
  /** When the failure count or the lockout expires, in milliseconds since the epoch. */
  #countedUntil = 0;
  #window = { until: 0, requests: 0, secrets: 0 };

  constructor(identity: InfisicalIdentity) {
    this.#identity = identity;
  }

  /** @throws ApiError */
  login(
    given: { readonly clientId: string; readonly clientSecret: string },
    settings: InfisicalSettings,
  ): AccessToken {
    const { clientId, clientSecret } = this.#identity;
    if (!isSame(given.clientId, clientId)) throw unauthorized("Invalid credentials");
    const now = Date.now();
    if (now >= this.#countedUntil) this.#failures = 0;
    if (this.#failures >= settings.lockoutThreshold) {
      throw unauthorized("This identity auth method is temporarily locked, please try again later");
    }
    if (!isSame(given.clientSecret, clientSecret)) {
      this.#failures += 1;
      const isLocked = this.#failures >= settings.lockoutThreshold;
      const seconds = isLocked ? settings.lockoutDurationSeconds : settings.lockoutCounterResetSeconds;
      this.#countedUntil = now + seconds * 1000;
      throw unauthorized("Invalid credentials");
    }
    this.#failures = 0;
    const { accessTokenTTL } = settings;
    return {
      accessToken: this.#sign(`${randomUUID()}.${now + accessTokenTTL * 1000}`),
      expiresIn: accessTokenTTL,
      accessTokenMaxTTL: accessTokenTTL,
      tokenType: "Bearer",
    };
  }

  /** Tokens outlive a restart of the server, as Infisical's own do. @throws ApiError */
  authorize(header: string | undefined, isForSecrets: boolean, settings: InfisicalSettings): void {
    const { requestsPerMinute = Infinity, secretRequestsPerMinute = Infinity } = settings;
    const token = /^Bearer (\S+)$/.exec(header ?? "")?.[1];
    if (token === undefined) throw unauthorized("Token missing");
    const claims = token.slice(0, token.lastIndexOf("."));
    if (!isSame(token, this.#sign(claims))) throw invalidToken("invalid signature");
    const now = Date.now();
    if (now >= Number(claims.split(".")[1])) {
      throw invalidToken("Your token has expired. Please re-authenticate.");
    }
    if (now >= this.#window.until) this.#window = { until: now + MINUTE_MS, requests: 0, secrets: 0 };
    this.#window.requests += 1;
    if (isForSecrets) this.#window.secrets += 1;
    if (
      this.#window.requests > requestsPerMinute ||
      (isForSecrets && this.#window.secrets > secretRequestsPerMinute)
    ) {
      throw rateLimitExceeded(Math.ceil((this.#window.until - now) / 1000));
    }
  }

  #sign(claims: string): string {
    const signature = createHmac("sha256", this.#identity.clientSecret).update(claims).digest("base64url");
    return `${claims}.${signature}`;
  }
}

function isSame(one: string, other: string): boolean {
  const [a, b] = [Buffer.from(one), Buffer.from(other)];
  return a.length === b.length && timingSafeEqual(a, b);
}
