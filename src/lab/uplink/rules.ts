import { CastleError } from "../../support/errors/castle-error.ts";

/** One entry of CASTLE_LAB_UPSTREAMS. */
export interface UpstreamRule {
  /** A name, an IPv4 address, `*.DOMAIN` or `*`. */
  readonly host: string;
  readonly port: number | undefined;
  readonly isDenied: boolean;
  /** Where to connect instead. */
  readonly address: string | undefined;
  readonly addressPort: number | undefined;
}

const RULE = /^(\*|(?:\*\.)?(?:[\w-]{1,63}\.){0,9}[\w-]{1,63})(?::(\d+))?(?:=([\w.-]{1,253})(?::(\d+))?)?$/;

/** @throws CastleError command/usage */
export function parseUpstreamRules(text: string): readonly UpstreamRule[] {
  const entries = text.toLowerCase().match(/[^\s,]+/g) ?? [];
  return entries.map((entry, index) => {
    const [, host, from, address, to] = RULE.exec(entry) ?? [];
    const ports = [from, to].map((port) => (port === undefined ? undefined : Number(port)));
    if (host === undefined || ports.some((port = 1) => port < 1 || port > 65_535)) {
      // Without the entry, which may be a URL with a password.
      throw new CastleError("command/usage", {
        message: `entry ${index + 1} of CASTLE_LAB_UPSTREAMS is invalid`,
        hint: "write HOST[:PORT], HOST[:PORT]=ADDRESS[:PORT] or HOST[:PORT]=deny, separated by commas",
      });
    }
    return { host, port: ports[0], isDenied: address === "deny", address, addressPort: ports[1] };
  });
}

export function matchesHost(pattern: string, host: string): boolean {
  return pattern.startsWith("*") ? host.endsWith(pattern.slice(1)) : pattern === host;
}
