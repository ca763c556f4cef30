import { randomBytes } from "node:crypto";
import { generateIdentity } from "age-encryption";
import { beforeAll, describe, expect, it } from "vitest";
import { deriveRecipient } from "../../../clients/secrets/age.ts";
import { Secret } from "../../../support/secret.ts";
import { openBackup, sealBackup, sealConfiguration } from "./archive.ts";

const manifest = {
  format: 1,
  castle: "fortress",
  taken: "2026-01-02T03:04:05.678Z",
  cluster: "cluster-id",
  authority: "ab12",
  talos: "v1.11.5",
  kubernetes: "v1.34.4",
  etcd: { revision: "42", objects: 7 },
} as const;
const snapshot = randomBytes(70_000);

const refused = (code: string) => expect.objectContaining({ code });

describe("a backup file", () => {
  let identity: Secret;
  let sealed: Buffer;
  const open = (bytes: Uint8Array, key = identity) => openBackup(bytes, key, "x.age");

  beforeAll(async () => {
    identity = new Secret(await generateIdentity());
    const secrets = new Map([["talos-secrets", new Secret("top secret")]]);
    sealed = Buffer.from(
      await sealBackup(
        { manifest, snapshot, configuration: { spec: "castle: fortress\n", files: new Map(), secrets } },
        await deriveRecipient(identity),
      ),
    );
  });

  it("opens the same way if its configuration was sealed in advance", async () => {
    const recipient = await deriveRecipient(identity);
    const plain = { spec: "castle: fortress", files: new Map([["../a.yaml", Buffer.from("a: 1")]]) };
    const secrets = new Map([["volumes-key", new Secret("top secret")]]);
    const configuration = await sealConfiguration({ ...plain, secrets }, recipient);
    const opened = await open(await sealBackup({ manifest, snapshot, configuration }, recipient));
    expect(opened).toMatchObject(plain);
    expect(opened.secrets.get("volumes-key")?.reveal()).toBe("top secret");
  });

  it("returns its contents when opened, and contains no plaintext", async () => {
    const opened = await open(sealed);
    expect(opened.manifest).toMatchObject(manifest);
    expect(opened.spec).toBe("castle: fortress\n");
    expect(opened.secrets.get("talos-secrets")?.reveal()).toBe("top secret");
    expect(opened.snapshot.equals(snapshot)).toBe(true);
    for (const text of ["top secret", "fortress"]) expect(sealed.includes(text)).toBe(false);
  });

  it("is rejected if it is truncated at any position", async () => {
    const cuts = [0, 1, 50, 200, sealed.length - 1, sealed.length - 17, sealed.length >> 1];
    for (const cut of cuts)
      await expect(open(sealed.subarray(0, cut))).rejects.toThrow(refused("backup/damaged"));
  });

  it("is rejected if a bit is changed at any position", async () => {
    for (const at of [0, 3, 30, 130, 190, 250, sealed.length >> 1, sealed.length - 1]) {
      const changed = Buffer.from(sealed);
      changed[at] = (changed[at] ?? 0) ^ 0x10;
      const code = await open(changed).then(
        () => "opened",
        (error: unknown) => (error instanceof Error && "code" in error ? error.code : error),
      );
      // In the header's stanza the change may hit the recipient.
      expect(["backup/damaged", "backup/key"]).toContain(code);
    }
  });

  it("is rejected with a key error if another key is used", async () => {
    const other = new Secret(await generateIdentity());
    await expect(open(sealed, other)).rejects.toThrow(refused("backup/key"));
  });

  it("is rejected if it decrypts to something other than a backup", async () => {
    const { Encrypter, identityToRecipient } = await import("age-encryption");
    const encrypter = new Encrypter();
    encrypter.addRecipient(await identityToRecipient(identity.reveal()));
    await expect(open(await encrypter.encrypt("a letter"))).rejects.toThrow(refused("backup/damaged"));
  });
});
