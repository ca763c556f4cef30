/** What a registry demands when it answers 401. */
export type RegistryChallenge =
  | { readonly scheme: "basic"; readonly isInsufficient?: never }
  | {
      readonly scheme: "bearer";
      /** The token was valid, and its scope is too small. */
      readonly isInsufficient?: true | undefined;
      readonly realm: string;
      readonly service?: string | undefined;
      readonly scope?: string | undefined;
    };

/** Reads a WWW-Authenticate header; undefined if neither Basic nor Bearer is in it. */
export function parseRegistryChallenge(header: string): RegistryChallenge | undefined {
  const scheme = /^\s*(\w+)/.exec(header)?.[1]?.toLowerCase();
  if (scheme === "basic") return { scheme };
  if (scheme !== "bearer") return undefined;
  const values = new Map<string, string>();
  for (const [, key = "", quoted, bare] of header.matchAll(/(\w+)\s*=\s*(?:"([^"]*)"|([^\s,]+))/g))
    values.set(key.toLowerCase(), quoted ?? bare ?? "");
  const realm = values.get("realm");
  if (realm === undefined) return undefined;
  const isInsufficient = values.get("error") === "insufficient_scope" || undefined;
  return { scheme, realm, service: values.get("service"), scope: values.get("scope"), isInsufficient };
}
