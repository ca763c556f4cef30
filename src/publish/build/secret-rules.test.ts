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
  ...[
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
