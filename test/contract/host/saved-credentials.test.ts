import { X509Certificate } from "node:crypto";
import { mkdtemp, rm, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, describe, it } from "vitest";
import { stringify } from "yaml";
import { memoryStore } from "../../fixtures/memory-store.ts";
import { buildKubeconfig } from "../../../src/clients/kubernetes/kubeconfig.ts";
import { serverCertificate } from "../../../src/lab/hypervisor/certificate.ts";
import type { SecretStore } from "../../../src/clients/secrets/store.ts";
import { run } from "../../../src/support/run.ts";
import { Secret } from "../../../src/support/secret.ts";
import {
  isStillValid,
  parseClientCertificate,
  type CredentialName,
  withRenewedCredentials,
} from "../../../src/cluster/infrastructure/saved-credentials.ts";

let certificateFolder = "";
let certificate = "";
beforeAll(async () => {
  certificateFolder = await mkdtemp(join(tmpdir(), "castle-kept-"));
  ({ certificate } = await serverCertificate(certificateFolder, "IP:127.0.0.1"));
});
afterAll(() => rm(certificateFolder, { recursive: true }));

const DAY = 86_400_000;
const inDays = (days: number) => new Date(Date.now() + days * DAY);

it("a credential is kept until half of its lifetime has passed", () => {
  const one = { authority: "a", certificate, endpoint: "here" };
  expect(isStillValid(one, one, inDays(0))).toBe(true);
  expect(isStillValid(one, one, inDays(365 * 99))).toBe(false);
});

it("a credential of another authority, or one that cannot be read, is replaced", () => {
  const fresh = { authority: "a", certificate, endpoint: "here" };
  expect(isStillValid({ ...fresh, authority: "b" }, fresh, inDays(0))).toBe(false);
  expect(isStillValid({ ...fresh, certificate: "" }, fresh, inDays(0))).toBe(false);
});

it("a credential that points to the cluster's old address is replaced", () => {
  const fresh = { authority: "a", certificate, endpoint: "https://192.168.1.220:6443/" };
  expect(isStillValid({ ...fresh, endpoint: "https://192.168.1.210:6443/" }, fresh, inDays(0))).toBe(false);
});

const base64 = (text: string) => Buffer.from(text).toString("base64");

interface Pair {
  readonly certificate: string;
  readonly key: string;
}

let folder: string;
/** By key algorithm: the Talos CA uses Ed25519, the Kubernetes CA uses ECDSA, and older ones use RSA. */
const made = new Map<string, { readonly authority: Pair; readonly client: Pair }>();

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-renewed-"));
  for (const [name, algorithm] of [
    ["ed25519", ["ed25519"]],
    ["ecdsa", ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]],
    ["rsa", ["rsa:2048"]],
  ] as const) {
    const authority = await pair(`${name}-ca`, "/O=talos", algorithm);
    made.set(name, { authority, client: await pair(name, "/O=os:admin", algorithm, `${name}-ca`) });
  }
});
afterAll(() => rm(folder, { recursive: true, force: true }));

/** Good for a year from now. */
async function pair(
  name: string,
  subject: string,
  algorithm: readonly string[],
  issuer?: string,
): Promise<Pair> {
  const file = (kind: string, of = name) => join(folder, `${of}.${kind}`);
  const request = [
    "req",
    "-new",
    "-nodes",
    "-newkey",
    ...algorithm,
    "-subj",
    subject,
    "-keyout",
    file("key"),
  ];
  const days = ["-days", "365", "-out", file("crt")];
  if (issuer === undefined) await run("openssl", [...request, "-x509", ...days]);
  else {
    await run("openssl", [...request, "-out", file("csr")]);
    const by = ["-CA", file("crt", issuer), "-CAkey", file("key", issuer), "-CAcreateserial"];
    await run("openssl", ["x509", "-req", "-in", file("csr"), ...by, ...days]);
  }
  const [certificate, key] = await Promise.all(
    [file("crt"), file("key")].map((path) => readFile(path, "utf8")),
  );
  return { certificate: certificate ?? "", key: key ?? "" };
}

function storeOf(os: string, k8s: string) {
  const pairs = [made.get(os), made.get(k8s)];
  const [talos, kubernetes] = pairs;
  if (talos === undefined || kubernetes === undefined) throw new Error("no such algorithm");
  const entry = ({ authority }: typeof talos) => ({
    crt: base64(authority.certificate),
    key: base64(authority.key.replaceAll("PRIVATE KEY", "ED25519 PRIVATE KEY")),
  });
  const { certificate, key } = talos.client;
  const context = { ca: base64(talos.authority.certificate), crt: base64(certificate), key: base64(key) };
  return memoryStore(
    new Map([
      ["talos-secrets", new Secret(stringify({ certs: { os: entry(talos), k8s: entry(kubernetes) } }))],
      ["talosconfig", new Secret(stringify({ context: "a", contexts: { a: context } }, { lineWidth: 0 }))],
      [
        "kubeconfig",
        buildKubeconfig({
          cluster: {
            server: "https://192.168.1.210:6443",
            "certificate-authority-data": base64(kubernetes.authority.certificate),
          },
          user: {
            "client-certificate-data": base64(kubernetes.client.certificate),
            "client-key-data": base64(kubernetes.client.key),
          },
        }),
      ],
    ]),
  );
}

const later = (days: number) => new Date(Date.now() + days * DAY);

async function valueOf(store: SecretStore, name: CredentialName): Promise<Secret> {
  const value = await store.get(name);
  if (value === undefined) throw new Error(`the store has no ${name}`);
  return value;
}

describe.each([
  ["ed25519", "ecdsa"],
  ["ed25519", "rsa"],
])("credentials of a cluster whose CAs sign with %s and %s", (os, k8s) => {
  it.each(["talosconfig", "kubeconfig"] as const)("an expired %s is renewed for a year", async (name) => {
    const store = storeOf(os, k8s);
    const original = await valueOf(store, name);
    const renewed = await valueOf(
      withRenewedCredentials(store, () => later(500)),
      name,
    );
    const before = new X509Certificate(parseClientCertificate(name, original).certificate);
    const after = new X509Certificate(parseClientCertificate(name, renewed).certificate);
    expect(Math.round((Date.parse(after.validTo) - later(500).getTime()) / DAY)).toBe(365);
    expect([after.subject, after.issuer, after.validFrom]).toEqual([
      before.subject,
      before.issuer,
      before.validFrom,
    ]);
    expect(after.serialNumber).not.toBe(before.serialNumber);
    // Verify it with a different implementation from the one that wrote it.
    await writeFile(join(folder, "after.crt"), after.toString());
    const root = join(folder, `${name === "talosconfig" ? os : k8s}-ca.crt`);
    const at = String(Math.round(later(360).getTime() / 1000));
    const verified = await run("openssl", [
      "verify",
      "-attime",
      at,
      "-CAfile",
      root,
      join(folder, "after.crt"),
    ]);
    expect(verified.stdout).toContain("OK");
    // The next `up` saves a new one, and nothing was written meanwhile.
    expect(
      isStillValid(parseClientCertificate(name, renewed), parseClientCertificate(name, renewed), later(500)),
    ).toBe(false);
    expect((await valueOf(store, name)).reveal()).toBe(original.reveal());
  });
});

it("a credential is not renewed if it is still valid or was issued by another CA", async () => {
  const store = storeOf("ed25519", "ecdsa");
  const original = (await store.get("talosconfig"))?.reveal();
  expect((await withRenewedCredentials(store, () => later(100)).get("talosconfig"))?.reveal()).toBe(original);
  const other = (await storeOf("ecdsa", "rsa").get("talos-secrets")) ?? new Secret("");
  await store.put({ "talos-secrets": other });
  expect((await withRenewedCredentials(store, () => later(500)).get("talosconfig"))?.reveal()).toBe(original);
});
