import { isDeepStrictEqual } from "node:util";
import {
  type Certificate,
  CertificateRequests,
  Certificates,
  Challenges,
  Issuers,
  Orders,
} from "./model/cert-manager.ts";
import type { ObjectOf, ResourceKind } from "./model/kind.ts";
import { findCondition, type Metadata } from "./model/meta.ts";

/** The status of a cert-manager Certificate. */
export interface CertificateProgress {
  readonly namespace: string;
  readonly name: string;
  readonly hosts: readonly string[];
  /** The name of the TLS Secret in the same namespace. */
  readonly secret: string;
  readonly issuer: string;
  readonly state: "pending" | "valid" | "failed";
  readonly notAfter?: string;
  /** What the order is waiting for or, for a valid certificate, why its renewal failed. */
  readonly message?: string | undefined;
  /** The error of the last order. */
  readonly error?: string | undefined;
  /** ISO 8601 */
  readonly nextTry?: string | undefined;
}

/** Lists of cert-manager's objects, as the API returns them. */
export interface CertManagerObjects {
  readonly certificates: readonly unknown[];
  readonly requests: readonly unknown[];
  readonly orders: readonly unknown[];
  readonly challenges: readonly unknown[];
  readonly issuers: readonly unknown[];
}

/** The initial retry delay that castle configures for cert-manager. It doubles after each failure. */
export const FIRST_RETRY_MINUTES = 15;
const LAST_RETRY_MINUTES = 32 * 60;

/** Follows each certificate through its request, order and challenges to what it waits for. */
export function describeCertificates(objects: CertManagerObjects): readonly CertificateProgress[] {
  const requests = parseAll(objects.requests, CertificateRequests);
  const orders = parseAll(objects.orders, Orders);
  const challenges = parseAll(objects.challenges, Challenges);
  // Both kinds of issuers have the same fields, and only a ClusterIssuer has no namespace.
  const issuers = parseAll(objects.issuers, Issuers);
  return parseAll(objects.certificates, Certificates).map((certificate) => {
    const { metadata, spec, status } = certificate;
    const request = latestOf(requests, metadata);
    const order = request === undefined ? undefined : latestOf(orders, request.metadata);
    const steps = order === undefined ? [] : ownedBy(challenges, order.metadata);
    const issuer = issuers.find(
      ({ metadata: { name, namespace } }) =>
        name === spec.issuerRef.name &&
        spec.issuerRef.kind === (namespace === "" ? "ClusterIssuer" : "Issuer") &&
        (namespace === "" || namespace === metadata.namespace),
    );
    const wait = [
      describeIssuer(spec.issuerRef.name, issuer),
      ...steps.map(({ spec: { dnsName }, status: { reason } }) =>
        reason === "" ? undefined : `${dnsName}: ${reason}`,
      ),
      order?.status.reason,
      findCondition(request, "Ready")?.message,
      findCondition(certificate, "Issuing")?.message,
      findCondition(certificate, "Ready")?.message,
    ].find((message) => message !== undefined && message !== "");
    return {
      namespace: metadata.namespace,
      name: metadata.name,
      hosts: spec.dnsNames,
      secret: spec.secretName,
      issuer: spec.issuerRef.name,
      ...(status.notAfter === undefined ? {} : { notAfter: status.notAfter }),
      ...judge(certificate, wait, hasFailedAsSpecified(certificate, request, order)),
    };
  });
}

/** Whether the last request has failed, and has the certificate's current issuer and hosts. */
function hasFailedAsSpecified(
  { spec }: Certificate,
  request: ObjectOf<typeof CertificateRequests> | undefined,
  order: ObjectOf<typeof Orders> | undefined,
): boolean {
  return (
    ["Failed", "Denied"].includes(findCondition(request, "Ready")?.reason ?? "") &&
    isDeepStrictEqual(request?.spec.issuerRef, spec.issuerRef) &&
    isDeepStrictEqual(new Set((order?.spec ?? spec).dnsNames), new Set(spec.dnsNames))
  );
}

/** @param isFailureCurrent cert-manager keeps its backoff after an edit that needs no other order */
function judge(
  certificate: Certificate,
  wait: string | undefined,
  isFailureCurrent: boolean,
): Pick<CertificateProgress, "error" | "message" | "nextTry" | "state"> {
  const { metadata, status } = certificate;
  const ready = findCondition(certificate, "Ready");
  const isReady = ready?.status === "True";
  const issuing = findCondition(certificate, "Issuing");
  const failed = status.lastFailureTime !== undefined && issuing?.status !== "True";
  const isOutdated = (condition: typeof ready) =>
    (condition?.observedGeneration ?? Infinity) < metadata.generation;
  // Separate controllers update the two conditions.
  if (isOutdated(ready) || (failed && !isReady && isOutdated(issuing) && !isFailureCurrent)) {
    return { state: "pending", message: "cert-manager has not seen the change yet" };
  }
  if (failed) {
    const nextTry = retryTime(status.lastFailureTime ?? "", status.failedIssuanceAttempts);
    const error = issuing?.message ?? wait ?? "cert-manager gives no reason";
    return isReady
      ? { state: "valid", message: `its renewal failed: ${error}`, nextTry }
      : { state: "failed", error, nextTry };
  }
  if (isReady) return { state: "valid" };
  return { state: "pending", message: wait ?? "cert-manager has not started yet" };
}

function retryTime(failure: string, attempts: number): string {
  const minutes = Math.min(FIRST_RETRY_MINUTES * 2 ** (attempts - 1), LAST_RETRY_MINUTES);
  return new Date(Date.parse(failure) + minutes * 60_000).toISOString();
}

function describeIssuer(name: string, issuer: ObjectOf<typeof Issuers> | undefined): string | undefined {
  if (issuer === undefined) return `there is no issuer ${name}`;
  const ready = findCondition(issuer, "Ready");
  if (ready?.status === "True") return undefined;
  return `its issuer ${name} is not ready${ready?.message === undefined ? "" : `: ${ready.message}`}`;
}

type Owned = { readonly metadata: Metadata };

function ownedBy<T extends Owned>(all: readonly T[], owner: Metadata): readonly T[] {
  return all.filter(
    ({ metadata }) =>
      metadata.namespace === owner.namespace &&
      metadata.ownerReferences.some(({ name }) => name === owner.name),
  );
}

/** Names end in an increasing number. */
function latestOf<T extends Owned>(all: readonly T[], owner: Metadata): T | undefined {
  const number = ({ metadata: { name } }: T) => Number(/\d+$/.exec(name)?.[0] ?? 0);
  return ownedBy(all, owner).toSorted((one, other) => number(other) - number(one))[0];
}

function parseAll<T>(objects: readonly unknown[], { shape }: ResourceKind<T>): readonly T[] {
  return objects.flatMap((object) => shape.safeParse(object).data ?? []);
}
