import { Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { expect, it } from "vitest";
import { type CallAttempt, translateGrpcError } from "./grpc-errors.ts";

const TRUSTED: CallAttempt = { node: "fortress-cp-1", call: "Version", deadline: 10_000, trusted: true };

function failed(code: status, details: string): ServiceError {
  return Object.assign(new Error(details), { code, details, metadata: new Metadata() });
}

function unavailable(socket: string): ServiceError {
  const details = `No connection established. Last error: ${socket}\n (2026-11-23T03:49:00.443Z). Resolution note: `;
  return failed(status.UNAVAILABLE, details);
}

// What a node's apid (Talos v1.11.5) made grpc-js say.
const UNKNOWN_CA =
  "807C:error:0A000418:SSL routines:ssl3_read_bytes:tlsv1 alert unknown ca:SSL alert number 48";
const CERTIFICATE_REQUIRED = "807C:error:0A00045C:SSL:tlsv13 alert certificate required:SSL alert number 116";
const CERTIFICATE_EXPIRED =
  "807C:error:0A000415:SSL routines:ssl3_read_bytes:sslv3 alert certificate expired:SSL alert number 45";

it("distinguishes an expired certificate from one of another cluster", () => {
  const { message, hint, details } = translateGrpcError(unavailable(CERTIFICATE_EXPIRED), TRUSTED);
  expect(message).toMatch(/has expired, or a clock is wrong/);
  expect(hint).not.toContain("wiped");
  expect(details).toMatchObject({ isExpired: true });
});

it.each([
  ["the client has an unknown CA", UNKNOWN_CA, true, "talos/refused"],
  ["the node has an unknown CA", "Error: unable to verify the first certificate", true, "talos/refused"],
  ["the client certificate has expired", CERTIFICATE_EXPIRED, true, "talos/refused"],
  ["the node's certificate has expired", "Error: certificate has expired", true, "talos/refused"],
  [
    "the node's certificate is self-signed, as in maintenance mode",
    "Error: self-signed certificate",
    true,
    "talos/refused",
  ],
  ["a client certificate is required but missing", CERTIFICATE_REQUIRED, false, "talos/not-in-maintenance"],
  ["the connection is refused", "connect ECONNREFUSED 192.168.1.211:50000", true, "talos/unreachable"],
  ["the connection is reset", "read ECONNRESET", false, "talos/unreachable"],
])("translates the connection error when %s", (_what, socket, trusted, code) => {
  expect(translateGrpcError(unavailable(socket), { ...TRUSTED, trusted }).code).toBe(code);
});

it("the message contains only the cause of a connection error", () => {
  const failure = translateGrpcError(unavailable("connect EHOSTUNREACH 192.168.1.211:50000"), TRUSTED);
  expect(failure.message).toBe(
    "fortress-cp-1 does not respond to Version: connect EHOSTUNREACH 192.168.1.211:50000",
  );
});

it("a rejected configuration gets a hint that points to the patches", () => {
  const error = failed(status.INVALID_ARGUMENT, "configuration validation failed: 1 error occurred");
  const failure = translateGrpcError(error, { ...TRUSTED, call: "ApplyConfiguration" });
  expect(failure).toMatchObject({ code: "talos/config-rejected" });
  expect(failure.hint).toContain("patches");
});

it("distinguishes a call that castle canceled from one that the node canceled", () => {
  const cancelled = failed(status.CANCELLED, "context canceled");
  expect(translateGrpcError(cancelled, { ...TRUSTED, signal: AbortSignal.abort() }).code).toBe(
    "command/interrupted",
  );
  expect(translateGrpcError(cancelled, { ...TRUSTED, signal: new AbortController().signal }).code).toBe(
    "talos/unreachable",
  );
});

it("distinguishes an etcd without quorum from an unreachable node", () => {
  const failure = translateGrpcError(failed(status.UNAVAILABLE, "etcdserver: no leader"), TRUSTED);
  expect(failure).toMatchObject({ code: "talos/not-ready", exitCode: 4 });
});

it("a proxied node of another cluster is reported as talos/refused", () => {
  const details =
    "connection error: desc = authentication handshake failed: x509: certificate signed by unknown authority";
  expect(translateGrpcError(failed(status.UNAVAILABLE, details), TRUSTED).code).toBe("talos/refused");
});
