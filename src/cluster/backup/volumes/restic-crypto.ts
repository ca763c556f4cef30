/* Source: restic's references, "Keys, Encryption and MAC". */
import { createCipheriv, createDecipheriv, randomBytes, scryptSync } from "node:crypto";
import { poly1305 } from "@noble/ciphers/_poly1305.js";
import { z } from "zod";
import { parseJson } from "../../../support/json.ts";
import type { Secret } from "../../../support/secret.ts";

const [NONCE_BYTES, MAC_BYTES] = [16, 16];

const bytes = z.base64().transform((text) => Buffer.from(text, "base64"));

const keyFileShape = z.object({
  N: z.int(),
  r: z.int(),
  p: z.int(),
  salt: bytes,
  data: bytes.refine(({ length }) => length > NONCE_BYTES + MAC_BYTES),
});

const masterKeyShape = z.object({ encrypt: bytes, mac: z.object({ k: bytes, r: bytes }) });

/** Encrypts all other files of a repository. */
export type MasterKey = z.infer<typeof masterKeyShape>;

/** Undefined if it has another password, or is damaged. */
export function openKeyFile(password: Secret, file: Buffer | undefined): MasterKey | undefined {
  const parsed = keyFileShape.safeParse(parseJson(file?.toString("utf8") ?? "")).data;
  if (parsed === undefined) return undefined;
  const { salt, data, ...cost } = parsed;
  const derived = scryptSync(password.reveal(), salt, 32, { ...cost, maxmem: 2 ** 30 });
  return masterKeyShape.safeParse(parseJson(decrypt(derived, data).toString("utf8"))).data;
}

/** Does not check the MAC. Compare a blob or a file with its ID instead. */
export function decrypt(key: Buffer, sealed: Buffer): Buffer {
  const cipher = createDecipheriv("aes-256-ctr", key, sealed.subarray(0, NONCE_BYTES));
  return cipher.update(sealed.subarray(NONCE_BYTES, -MAC_BYTES));
}

export function encrypt({ encrypt: key, mac }: MasterKey, plain: Buffer): Buffer {
  const nonce = randomBytes(NONCE_BYTES);
  const text = createCipheriv("aes-256-ctr", key, nonce).update(plain);
  const macKey = Buffer.concat([mac.r, createCipheriv("aes-128-ecb", mac.k, null).update(nonce)]);
  return Buffer.concat([nonce, text, poly1305(text, macKey)]);
}
