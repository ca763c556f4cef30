import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { run } from "../../../src/support/run.ts";
import { Secret } from "../../../src/support/secret.ts";
import { extendCertificate } from "../../../src/clients/talos/extended-certificate.ts";

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-extended-"));
});
afterAll(() => rm(folder, { recursive: true }));

it("a certificate whose serial number has its high bit set can be extended repeatedly", async () => {
  const [key, certificate] = [join(folder, "key"), join(folder, "crt")];
  const own = ["req", "-x509", "-nodes", "-newkey", "ed25519", "-subj", "/O=talos", "-keyout", key];
  await run("openssl", [...own, "-set_serial", "0xf0112233445566778899aabbccddeeff", "-out", certificate]);
  const [pem, authorityKey] = [await readFile(certificate, "utf8"), new Secret(await readFile(key, "utf8"))];
  const until = new Date(Date.now() + 86_400_000);
  const extended = Array.from({ length: 50 }, () => extendCertificate(pem, authorityKey, until));
  expect(new Set(extended).size).toBe(50);
});
