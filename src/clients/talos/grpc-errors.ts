import { type ServiceError, status } from "@grpc/grpc-js";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { ErrorCode } from "../../support/errors/catalogue.ts";
import { noteFailedRequest } from "../../support/failed-requests.ts";

/** The details of a call, for error messages. */
export interface CallAttempt {
  /** The node's name or address. */
  readonly node: string;
  readonly call: string;
  /** Milliseconds that the call was given. */
  readonly deadline: number;
  /** Whether the call showed a client certificate; without one it is meant for maintenance mode. */
  readonly trusted: boolean;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Translates gRPC errors to CastleErrors. TLS alerts arrive as text within UNAVAILABLE, so this is the only place that
 * matches on their wording.
 */
export function translateGrpcError(error: ServiceError, attempt: CallAttempt): CastleError {
  const { node, call, deadline, trusted, signal } = attempt;
  const reason = extractReason(error.details === "" ? error.message : error.details);
  // A rejection may quote the machine configuration.
  const answer = call === "ApplyConfiguration" ? "" : reason;
  if (signal?.aborted !== true)
    noteFailedRequest(`Talos: ${call} on ${node}`, `${status[error.code]} ${answer}`);
  const fail = (
    code: ErrorCode,
    message: string,
    hint?: string,
    facts: object = { grpc: status[error.code] },
  ) =>
    new CastleError(code, {
      message,
      ...(hint && { hint }),
      cause: error,
      details: { node, call, ...facts },
    });
  const distrust = () =>
    fail(
      "talos/refused",
      `${node} and castle do not trust each other: the node was set up with different secrets, or is in maintenance mode`,
      "castle status shows which. After castle rotate talos-ca on another computer, pull its .secrets.age file; a node from another cluster must be wiped before this cluster can use it",
      {},
    );
  const refusals: Partial<Record<status, () => CastleError>> = {
    [status.UNAVAILABLE]: () => {
      if (!trusted && asksForCertificate(reason)) {
        const message = `${node} requires a client certificate: it is already configured`;
        return fail("talos/not-in-maintenance", message, "castle status", {});
      }
      // castle and the node do trust each other's CA. `details` records that, so callers do not treat the node as foreign.
      if (isExpired(reason))
        return fail(
          "talos/refused",
          `A certificate used to connect to ${node} is outside its validity period: it has expired, or a clock is wrong`,
          "compare this machine's clock with castle talosctl -- time; castle up writes a fresh talosconfig",
          { isExpired: true },
        );
      if (isDistrust(reason)) return distrust();
      if (reason.startsWith("etcdserver:"))
        return fail("talos/not-ready", `etcd on ${node} is not ready for ${call}: ${reason}`);
      return fail("talos/unreachable", `${node} does not respond to ${call}: ${reason}`, "castle status");
    },
    [status.DEADLINE_EXCEEDED]: () =>
      fail("talos/unreachable", `${node} did not respond to ${call} within ${deadline} ms`, "castle status"),
    // A node that shuts down cancels its calls; that is not an interruption by the user.
    [status.CANCELLED]: () =>
      signal?.aborted === true
        ? fail("command/interrupted", `${call} to ${node} was interrupted`)
        : fail("talos/unreachable", `${node} aborted ${call}: ${reason}`, "castle status"),
    [status.UNAUTHENTICATED]: distrust,
    [status.PERMISSION_DENIED]: distrust,
    [status.FAILED_PRECONDITION]: () =>
      reason.includes("is not supported in")
        ? fail("talos/unsupported", `${node} does not support ${call}: ${reason}`)
        : fail("talos/not-ready", `${node} is not ready for ${call}: ${reason}`),
    [status.UNIMPLEMENTED]: () => fail("talos/unsupported", `${node} does not support ${call}: ${reason}`),
    [status.NOT_FOUND]: () => fail("talos/not-found", `${node} found nothing for ${call}: ${reason}`),
  };
  // Until /var is mounted, in an image whose read-only root has a /var/lib.
  const isUnmounted = call === "EtcdRecover" && reason.endsWith("read-only file system");
  const refusal = refusals[error.code] ?? (isUnmounted ? refusals[status.FAILED_PRECONDITION] : undefined);
  if (refusal !== undefined) return refusal();
  // In maintenance mode a configuration that cannot be parsed is answered with UNKNOWN.
  if (call === "ApplyConfiguration") {
    const hint = "check talos.patches and the node's patches in castle.yaml";
    return fail("talos/config-rejected", `${node} rejected its machine configuration: ${reason}`, hint);
  }
  return fail("talos/call-failed", `${node} responded to ${call} with ${status[error.code]}: ${reason}`);
}

/** TLS alert 116 by its OpenSSL name, or what is left when the node hangs up before the alert is read. */
function asksForCertificate(reason: string): boolean {
  return /certificate required|alert number 116/i.test(reason);
}

/** Matches TLS alert 45 (expired or not yet valid), and the equivalent Node.js and Go messages. */
function isExpired(reason: string): boolean {
  return /alert certificate expired|alert number 45|certificate (?:has expired|is not yet valid)/i.test(
    reason,
  );
}

/** Whether either side does not trust the other's CA. */
function isDistrust(reason: string): boolean {
  return /self-signed certificate|unable to verify|unable to get (local )?issuer|certificate signature|altnames|bad certificate|unknown (ca|authority)|certificate required|alert number (42|46|48|116)/i.test(
    reason,
  );
}

/** Strips the wrapper text and timestamp that grpc-js adds to a socket error. */
function extractReason(details: string): string {
  const socket = /Last error: (.*?)\s*(?:\(\d{4}-\d\d-\d\dT[^)]*\))?\. Resolution note:/s.exec(details)?.[1];
  return (socket ?? details).replace(/^Error: /, "").trim();
}
