import { expect, it } from "vitest";
import { parseCastle, PROXMOX_SPEC } from "../../../../test/fixtures/proxmox-spec.ts";
import { parseSpec } from "../../../spec/parse.ts";
import { waitForCertificates } from "./wait-for-certificates.ts";

const parsed = parseSpec(
  "castle: fortress\nhypervisor: lab\ngitops: {}\nsites: [{ name: a, host: a.lan }, { name: b, host: b.lan }]\n",
  "castle.yaml",
);
if ("problems" in parsed) throw new Error("the spec has problems");
const { castle } = parsed;
const run = {
  castle,
  report: () => {},
  now: () => new Date("2026-01-02T03:04:05Z"),
  signal: new AbortController().signal,
  timeout: 60_000,
};

/** Conditions and failures as cert-manager writes them into a Certificate's status. */
const valid = { conditions: [{ type: "Ready", status: "True" }], notAfter: "2026-04-01T00:00:00Z" };
const pending = { conditions: [{ type: "Issuing", status: "True" }] };
const failed = (message: string, lastFailureTime: string) => ({
  conditions: [{ type: "Issuing", status: "False", reason: "Failed", message }],
  lastFailureTime,
  failedIssuanceAttempts: 1,
});

type Statuses = readonly [a: object, b: object];

/** A cluster whose Certificates go through these states, and through others after an order is retried. */
function clusterWith(looks: readonly Statuses[], repeated: readonly Statuses[] = []) {
  const left = [...looks];
  const seen = { looks: 0, orders: 0 };
  const answer = ({ method, path }: { readonly method?: string; readonly path: string }): object => {
    if (method === "PATCH") {
      seen.orders += 1;
      left.splice(0, Infinity, ...repeated);
    }
    if (path.endsWith("/clusterissuers")) {
      return {
        items: [
          { metadata: { name: "letsencrypt" }, status: { conditions: [{ type: "Ready", status: "True" }] } },
        ],
      };
    }
    if (!path.endsWith("v1/certificates")) return { items: [], status: {} };
    seen.looks += 1;
    const items = (left.shift() ?? []).map((status, index) => ({
      metadata: { name: "web", namespace: `site-${"ab"[index]}` },
      spec: { secretName: "web-tls", dnsNames: [`${"ab"[index]}.lan`], issuerRef: { name: "letsencrypt" } },
      status,
    }));
    return { items };
  };
  const api = {
    call: (call: { readonly method?: string; readonly path: string }) =>
      Promise.resolve({ status: 200, body: answer(call), warnings: [] }),
  };
  return {
    watcher: { latest: () => Promise.resolve({ sources: new Map(), components: new Map() }), api },
    seen,
  };
}

const nothing = async () => {};

it("each certificate is saved as soon as it is valid, without waiting for the others", async () => {
  const { watcher, seen } = clusterWith([
    [pending, pending],
    [valid, pending],
    [valid, pending],
    [valid, valid],
  ]);
  const saved: number[] = [];
  await waitForCertificates(run, watcher, async () => void saved.push(seen.looks));
  expect(saved).toEqual([2, 4]);
  expect(seen.orders).toBe(0);
});

it("a failed certificate is ordered again immediately, and the new result is reported", async () => {
  const old = [failed("yesterday's", "2026-01-02T03:03:00Z"), valid] as const;
  const mended = clusterWith([old], [old, [pending, valid], [valid, valid]]);
  await waitForCertificates(run, mended.watcher, nothing);
  expect(mended.seen.orders).toBe(1);
  const broken = clusterWith([old], [old, [failed("today's", "2026-01-02T03:04:05Z"), valid]]);
  await expect(waitForCertificates(run, broken.watcher, nothing)).rejects.toMatchObject({
    code: "platform/certificate-failed",
    message: expect.stringContaining("today's"),
  });
});

it("certificates are checked only after Flux has applied the current spec", async () => {
  const { watcher, seen } = clusterWith([[valid, valid]]);
  const applied = [false, false, true];
  const verdict = { kind: "true", words: "" } as const;
  const latest = async () => {
    const current = applied.shift() ?? true;
    const sites = {
      revision: "main@sha1:0",
      current,
      isOutdated: false,
      isUpdating: false,
      source: "sites",
      verdict,
      health: verdict,
    };
    return { sources: new Map(), components: new Map([["sites", sites]]) };
  };
  await waitForCertificates(run, { ...watcher, latest }, nothing);
  expect({ applied, looks: seen.looks }).toEqual({ applied: [], looks: 1 });
});

const unresolved = (time: string) =>
  [failed("DNS problem: NXDOMAIN looking up A for a.lan", time), valid] as const;

it("a host name that does not resolve is reported with the DNS record to create", async () => {
  const { watcher } = clusterWith([unresolved("2026-01-02T03:03:00Z")], [unresolved("2026-01-02T03:04:00Z")]);
  await expect(waitForCertificates(run, watcher, nothing)).rejects.toMatchObject({
    code: "platform/host-unreachable",
    hint: expect.stringContaining("A record with 192.168.1.230"),
  });
});

it.each([
  ["", /router's public address and forward port 80 to 192\.168\.1\.230/],
  [", dns: { provider: cloudflare }", /^castle certs/],
])("the hint for an unresolved host suggests no private A record with Let's Encrypt%s", async (dns, hint) => {
  const proxmox = parseCastle(`${PROXMOX_SPEC}ingress: { tls: { acme: letsencrypt${dns} } }
sites: [{ name: a, host: a.tazlab.net, source: a, image: registry.lan/a }]`);
  const { watcher } = clusterWith([unresolved("2026-01-02T03:03:00Z")], [unresolved("2026-01-02T03:04:00Z")]);
  await expect(waitForCertificates({ ...run, castle: proxmox }, watcher, nothing)).rejects.toMatchObject({
    hint: expect.stringMatching(hint),
  });
});

it("a rate-limited order is not retried, and the hint suggests the staging CA", async () => {
  const limited = failed("429 urn:ietf:params:acme:error:rateLimited", "2026-01-02T03:04:05Z");
  const { watcher, seen } = clusterWith([[limited, valid]]);
  await expect(waitForCertificates(run, watcher, nothing)).rejects.toMatchObject({
    hint: expect.stringContaining("letsencrypt-staging"),
  });
  expect(seen.orders).toBe(0);
});
