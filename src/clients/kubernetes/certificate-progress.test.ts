import { expect, it } from "vitest";
import { describeCertificates } from "./certificate-progress.ts";

const owned = (name: string, owner: string) => ({
  name,
  namespace: "shop",
  ownerReferences: [{ name: owner }],
});
const certificate = (status: object) => ({
  metadata: { name: "shop", namespace: "shop" },
  spec: {
    secretName: "shop-tls",
    dnsNames: ["shop.lan"],
    issuerRef: { name: "ca.lan", kind: "ClusterIssuer" },
  },
  status,
});
const issuer = (status: string, message?: string) => ({
  metadata: { name: "ca.lan" },
  status: { conditions: [{ type: "Ready", status, message }] },
});
const none = { requests: [], orders: [], challenges: [], issuers: [issuer("True")] };

it("a pending order reports what its newest challenge is waiting for", () => {
  const reason = "Waiting for HTTP-01 challenge propagation: no such host";
  const [found] = describeCertificates({
    certificates: [certificate({ conditions: [{ type: "Issuing", status: "True", message: "Issuing" }] })],
    requests: [{ metadata: owned("shop-9", "shop") }, { metadata: owned("shop-10", "shop") }],
    orders: [{ metadata: owned("shop-10-1", "shop-10"), spec: {}, status: { state: "pending" } }],
    challenges: [
      {
        metadata: owned("one", "shop-10-1"),
        spec: { dnsName: "shop.lan" },
        status: { state: "pending", reason },
      },
    ],
    issuers: [issuer("True")],
  });
  expect(found).toMatchObject({ state: "pending", message: `shop.lan: ${reason}` });
});

it("an issuer that is missing or not ready is reported before other causes", () => {
  const certificates = [
    certificate({ conditions: [{ type: "Ready", status: "False", message: "no Secret" }] }),
  ];
  const refused = issuer("False", "Failed to register ACME account");
  expect(describeCertificates({ ...none, certificates, issuers: [refused] })).toMatchObject([
    { state: "pending", message: "its issuer ca.lan is not ready: Failed to register ACME account" },
  ]);
  expect(describeCertificates({ ...none, certificates, issuers: [] })).toMatchObject([
    { message: "there is no issuer ca.lan" },
  ]);
});

it("a failure reports its error and next attempt, and an unexpired certificate stays valid", () => {
  const failure = {
    lastFailureTime: "2026-01-02T03:00:00Z",
    failedIssuanceAttempts: 3,
    conditions: [{ type: "Issuing", status: "False", message: "refused" }],
  };
  const nextTry = "2026-01-02T04:00:00.000Z";
  expect(describeCertificates({ ...none, certificates: [certificate(failure)] })).toMatchObject([
    { state: "failed", error: "refused", nextTry },
  ]);
  const conditions = [...failure.conditions, { type: "Ready", status: "True" }];
  expect(
    describeCertificates({ ...none, certificates: [certificate({ ...failure, conditions })] }),
  ).toMatchObject([{ state: "valid", message: "its renewal failed: refused", nextTry }]);
});

it("a certificate that was Ready only in an earlier generation is pending", () => {
  const states = [1, 2].flatMap((observedGeneration) => {
    const { metadata, ...rest } = certificate({
      conditions: [{ type: "Ready", status: "True", observedGeneration }],
    });
    const changed = { ...rest, metadata: { ...metadata, generation: 2 } };
    return describeCertificates({ ...none, certificates: [changed] }).map(({ state }) => state);
  });
  expect(states).toEqual(["pending", "valid"]);
});

// cert-manager updates Ready before it replaces the failed Issuing condition.
it.each([
  ["another issuer", "pending", { issuer: "limited.lan" }],
  ["other hosts", "pending", { hosts: ["old.lan"] }],
  ["a new request", "pending", { reason: "Pending" }],
  ["the same order", "failed", {}],
])("after an edit, an earlier failure with %s counts as %s", (_, state, given) => {
  const last = { issuer: "ca.lan", hosts: ["shop.lan"], reason: "Failed", ...given };
  const { metadata, ...rest } = certificate({
    lastFailureTime: "2026-01-02T03:00:00Z",
    conditions: [
      { type: "Ready", status: "False", observedGeneration: 2 },
      { type: "Issuing", status: "False", message: "429 rateLimited", observedGeneration: 1 },
    ],
  });
  const found = describeCertificates({
    ...none,
    certificates: [{ ...rest, metadata: { ...metadata, generation: 2 } }],
    requests: [
      {
        metadata: owned("shop-1", "shop"),
        spec: { issuerRef: { name: last.issuer, kind: "ClusterIssuer" } },
        status: { conditions: [{ type: "Ready", status: "False", reason: last.reason }] },
      },
    ],
    orders: [{ metadata: owned("shop-1-1", "shop-1"), spec: { dnsNames: last.hosts } }],
  });
  expect(found).toMatchObject([{ state }]);
});
