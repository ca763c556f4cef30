import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { serverCertificate } from "../../../lab/hypervisor/certificate.ts";
import { Secret } from "../../../support/secret.ts";
import { serializeCertificate } from "./certificate.ts";
import { restoreCertificates } from "./saved-certificates.ts";
import {
  forgetWorkloadCertificates,
  restoreWorkloadCertificates,
  saveWorkloadCertificates,
} from "./workload-certificates.ts";

const SITE = { name: "blog", host: "blog.lan" };
const directory = "https://192.168.1.1:14000/dir";
let folder: string;
/** PEM; each is its own root. */
let [certificate, stranger] = ["", ""];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-escrow-"));
  const made = await Promise.all(
    ["one", "other"].map((name) => serverCertificate(join(folder, name), `DNS:${SITE.host}`)),
  );
  [certificate = "", stranger = ""] = made.map((one) => one.certificate);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

/** The result of restoring the saved certificate to an empty cluster. */
async function restored(today: string | undefined, kept?: string): Promise<readonly string[]> {
  const secret = serializeCertificate({
    host: SITE.host,
    directory,
    chain: certificate,
    key: new Secret("KEY"),
    roots: kept,
  });
  const store = memoryStore(new Map([[`certificate-${SITE.host}`, secret]]));
  const api = { call: () => Promise.resolve({ status: 201, body: {}, warnings: [] }) };
  return restoreCertificates({
    api,
    store,
    sites: [SITE],
    now: new Date(),
    roots: today,
    issuer: "ca.lan",
    directory,
  });
}

it("a saved certificate is restored if its root is the current, the saved or a public one", async () => {
  expect(await restored(certificate)).toEqual([SITE.host]);
  expect(await restored(stranger, certificate)).toEqual([SITE.host]);
  expect(await restored(undefined)).toEqual([SITE.host]);
});

it("a saved certificate with an untrusted root is not restored", async () => {
  expect(await restored(stranger)).toEqual([]);
  expect(await restored(stranger, stranger)).toEqual([]);
});

it("a stuck certificate does not block saving, nor a terminating namespace restoring", async () => {
  const items = ["issued", "stuck"].map((secretName) => ({
    metadata: { namespace: "shop", labels: { "helm.toolkit.fluxcd.io/name": "shop" } },
    spec: { secretName, issuerRef: { kind: "ClusterIssuer", name: "ca.lan" } },
  }));
  const metadata = { annotations: { "cert-manager.io/issuer-name": "ca.lan" } };
  const call = async ({ method = "GET", path = "" }) => ({
    status: method === "GET" ? 200 : 403,
    body: {
      items,
      metadata,
      data: path.endsWith("/issued") ? { "tls.crt": btoa(certificate), "tls.key": "" } : {},
    },
    warnings: [],
  });
  const context = {
    api: { call },
    store: memoryStore(new Map()),
    sites: [],
    issuer: "ca.lan",
    now: new Date(),
  };
  expect(await saveWorkloadCertificates(context)).toEqual(["shop_issued"]);
  expect(await restoreWorkloadCertificates(context)).toEqual([]);
});

it.each([
  ["a new cluster gets", 404, ["shop/tls"]],
  ["a running cluster does not get", 200, []],
])("%s the missing namespace of a saved certificate", async (_, fluxStatus, expected) => {
  const saved = { namespace: "shop", secret: "tls", issuer: "ca.lan", chain: certificate, key: "" };
  const store = memoryStore(new Map([["certificate-shop_tls", new Secret(JSON.stringify(saved))]]));
  const call = async ({ method = "GET", path = "" }) => {
    const status = path.includes("kustomizations") ? fluxStatus : 404;
    return { status: method === "GET" ? status : 201, body: {}, warnings: [] };
  };
  const context = { api: { call }, store, sites: [], issuer: "ca.lan", now: new Date(), roots: undefined };
  expect(await restoreWorkloadCertificates(context)).toEqual(expected);
});

it("forgets the certificates of one namespace only", async () => {
  const kept = new Map(
    ["certificate-shop_tls", "certificate-shop-2_tls"].map((name) => [name, new Secret("saved")]),
  );
  await forgetWorkloadCertificates({ store: memoryStore(kept) }, ["shop"]);
  expect([...kept.values()].map((value) => value.reveal())).toEqual(["{}", "saved"]);
});
