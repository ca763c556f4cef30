import { createHash, generateKeyPairSync } from "node:crypto";
import { expect, it } from "vitest";
import { findSecrets } from "./secret-rules.ts";

const scan = (text: string) => findSecrets("post/index.html", Buffer.from(`<pre>${text}</pre>`));
const random = (seed: number, length: number) =>
  createHash("sha512").update(String(seed)).digest("base64").replaceAll(/\W/g, "").slice(0, length);
const BEGIN = "-----BEGIN RSA PRIVATE KEY-----\n";

// Prefix and value are separate, so that no scanner takes this file for a leak.
it.each([
  ["gho_", "0".repeat(36)],
  ["ghp_", "1234567890abcdefghijklmnopqrstuvwxyz"],
  ["ghp_", "abc123def456ghi789jkl012mno345pqr678"],
  ["ghp_", "A1b2C3d4E5f6G7h8I9j0K1l2M3n4O5p6Q7r8"],
  ["ghp_", "PasteYourPersonalAccessTokenRightHere"],
  ["ghp_", `${random(1, 8)}${"X".repeat(28)}`],
  ["glpat-", "this-is-not-a-real-token"],
  ["dckr_pat_", "REPLACE_WITH_THE_ONE_FROM_HUB"],
  ["AKIA", "ABCDEFGHIJKLMNOP"],
  ["xoxb-", "111111111111-222222222222-abcdefghijkl"],
  ["AGE-SECRET-KEY-1", "Q".repeat(58)],
  ["secretboxEncryptionSecret: ", "&lt;base64-encoded-32-bytes&gt;"],
  ["secretboxEncryptionSecret: ", "${SECRETBOX_ENCRYPTION_SECRET}"],
  ["secretboxEncryptionSecret: ", "ENC[AES256_GCM,data:9f3k2m8q1z]"],
  ["client-key-data: ", `${random(2, 64)}&hellip;`],
  [BEGIN, `${random(3, 64)}\n[...]`],
  [BEGIN, `${random(4, 64)}\n&lt;omitted&gt;\n${random(5, 20)}`],
  [BEGIN, `${"X".repeat(64)}\n`.repeat(9)],
  ["glpat-", "use-the-runner-token-from-above"],
  ["client-key-data: ", btoa(`${BEGIN}<the key of your user>\n`)],
  ["secretboxEncryptionSecret: ", btoa("replace with 32 bytes of entropy")],
  ["mysql://wiki:", "Bookstack1@db.example.com/wiki"],
  ["redis://default:", "swordfish@localhost:6379"],
  ...[
    "S3cretP%40ssw0rd",
    "minioadmin",
    "mysecretpassword",
    "changeme123",
    "keycloak",
    "{{.Password}}",
    "[DB-PW-01]",
    "GIT_PAT_RO",
    "dbpassword",
  ].map((password) => ["postgres://keycloak:", `${password}@db/app`]),
])("accepts the placeholder %s%s", (prefix, value) => {
  expect(scan(`${prefix}${value}`)).toEqual([]);
});

it("finds random tokens and passwords, even after a placeholder", () => {
  for (let seed = 0; seed < 5000; seed += 1) {
    const text = `glpat-${"x".repeat(20)} glpat-${random(seed, 20)}... mysql://app:${random(seed, 12)}@db`;
    expect(scan(text)).toEqual(["gitlab-token", "password-in-address"]);
  }
});

it.each(["swordfish@db.lan", "swordfish@example.com.lan", `${random(6, 14)}@db.example.com`])(
  "finds the password in %s",
  (rest) => expect(scan(`mysql://wiki:${rest}`)).toEqual(["password-in-address"]),
);

it.each([
  ["kubeconfig", `token: >-\r\n  ${random(7, 54)}\r\n`],
  ["kubeconfig/prod/admin.json", `{ "token": "${random(8, 30)}" }`],
  ["id_rsa", `---- BEGIN SSH2 ENCRYPTED PRIVATE KEY ----\n${random(9, 70)}`],
  ["id_ecdsa", `Private-Lines: 1\n${random(10, 48)}\nPrivate-MAC: 0`],
  ["client.pfx", `${random(11, 70)}==`],
  ["wallet.keystore", `{ "ciphertext": "${random(12, 64)}" }`],
  ["terraform.tfstate.backup", '{ "terraform_version": "1.9.0" }'],
])("finds the credentials in %s", (path, text) => {
  expect(findSecrets(path, Buffer.from(text))).toEqual(["secret-file-name"]);
});

it("does not take a long name for an encoded value", () => {
  const text = "service.beta.kubernetes.io/aws-load-balancer-type: nlb";
  expect(findSecrets("posts/kubeconfig/service.yaml", Buffer.from(text))).toEqual([]);
});

it("finds real keys, also if they are encrypted, encoded or highlighted", () => {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const pem = privateKey.export({ type: "sec1", format: "pem" }).toString();
  const encrypted = privateKey.export({
    type: "sec1",
    format: "pem",
    cipher: "aes-128-cbc",
    passphrase: "four",
  });
  const highlighted = pem.replaceAll("\n", '\n</span><span style="display:flex">').replaceAll("+", "&#43;");
  for (const text of [
    `${pem}...`,
    encrypted.toString(),
    JSON.stringify(pem),
    highlighted,
    `key: ${btoa(pem)}`,
  ]) {
    expect(scan(text)).toEqual(["private-key"]);
  }
  expect(scan(`<span class=nt>client-key-data</span>: <span class=l>${btoa(pem)}`)).toEqual([
    "kubeconfig-key",
  ]);
});
