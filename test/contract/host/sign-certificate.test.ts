import { X509Certificate, createPrivateKey } from "node:crypto";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { issueCredentials } from "../../../src/clients/talos/client-certificate.ts";
import { run } from "../../../src/support/run.ts";
import { Secret } from "../../../src/support/secret.ts";
import { createSelfSigned, extendCertificate } from "../../../src/support/sign-certificate.ts";
import { DAY_MS } from "../../../src/support/units.ts";

const cwd = await mkdtemp(join(tmpdir(), "castle-certificates-"));
afterAll(() => rm(cwd, { recursive: true }));

const read = (file: string) => readFile(join(cwd, file), "utf8");

/** Runs an OpenSSL command whose last argument is a file with the certificate. */
async function inspect(pem: string, command: string): Promise<string> {
  await writeFile(join(cwd, "inspected.crt"), pem);
  return (await run("openssl", [...command.split(" "), "inspected.crt"], { cwd })).stdout;
}

it.each([
  ["ed25519", "default"],
  ["ec -pkeyopt ec_paramgen_curve:P-256", "default"],
  ["ec -pkeyopt ec_paramgen_curve:P-384", "utf8only"],
  ["rsa:2048", "utf8only"],
])("OpenSSL accepts what a CA with the key %s issues and extends", async (type, mask) => {
  await writeFile(join(cwd, "ca.cnf"), `[req]\nstring_mask=${mask}\ndistinguished_name=name\n[name]\n`);
  const create = `req -x509 -nodes -config ca.cnf -subj /O=talos -addext basicConstraints=CA:TRUE -newkey ${type}`;
  await run("openssl", `${create} -keyout ca.key -out ca.crt`.split(" "), { cwd });
  const authority = { certificate: await read("ca.crt"), key: new Secret(await read("ca.key")) };
  const user = "#a, O=system:masters+b";
  const now = new Date();
  const expires = new Date(now.getTime() + DAY_MS);
  const { certificate, key } = await issueCredentials(authority, { user, group: "os:reader", now, expires });
  const until = new Date("2051-02-03T04:05:06Z");
  const extended = (await extendCertificate(certificate, authority.key, until)) ?? "";

  // Go finds an issuer only by the same bytes, whereas OpenSSL ignores the type of a string.
  const names = "x509 -noout -nameopt show_type,sep_multiline";
  const issuer = (await inspect(authority.certificate, `${names} -subject -in`)).replace("subject", "issuer");
  for (const pem of [certificate, extended]) {
    expect(await inspect(pem, "verify -purpose sslclient -CAfile ca.crt")).toContain("OK");
    expect(await inspect(pem, `${names} -issuer -in`)).toBe(issuer);
    const parsed = new X509Certificate(pem);
    expect(parsed.toLegacyObject().subject).toEqual({ O: "os:reader", CN: user });
    expect(parsed).toMatchObject({ ca: false, keyUsage: ["1.3.6.1.5.5.7.3.2"] });
    expect(parsed.checkPrivateKey(createPrivateKey(key.reveal()))).toBe(true);
  }
  expect(new Date(new X509Certificate(extended).validTo)).toEqual(until);
  expect(new X509Certificate(extended).serialNumber).not.toBe(new X509Certificate(certificate).serialNumber);
  expect(await extendCertificate(certificate, key, until)).toBeUndefined();
});

it("OpenSSL accepts a self-signed certificate for its names", async () => {
  const { certificate } = await createSelfSigned("castle lab", "IP:127.0.0.1,DNS:localhost", 1);
  const verify =
    "verify -purpose sslserver -verify_ip 127.0.0.1 -verify_hostname localhost -CAfile inspected.crt";
  expect(await inspect(certificate, verify)).toContain("OK");
  expect(new X509Certificate(certificate).toString()).toBe(certificate);
});
