import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, isMapping } from "../../spec/config-tree.ts";
import { hasPlaceholder } from "../../spec/values.ts";
import { Secret } from "../../support/secret.ts";

const SECRET_PATH =
  /secret|token|passw|passphrase|credential|psk|header|(private|api|preshared)key|\.(auth|content|env|environment)(\.|$)/i;
/** A private key, a Secret, an assignment to a sensitive name, or a URL with a login or a query. */
const SECRET_TEXT = /PRIVATE KEY|kind"?:\s*"?Secret|(secret|token|passw|key)[\w-]*"?\s*[=:]|:\/\/\S*[@?]/i;
/** Tolerations and selectors have a `key` too, which is short or has a domain. */
const KEY_TEXT = /^[^.]{20,}$/;

/**
 * Replaces what may be a credential with a reference to the secret store.
 * @param values receives the replaced values by name; an equal value gets the same name
 */
export function extractCredentials(patch: MachinePatch, values: Map<string, Secret>): unknown {
  const visit = (value: unknown, path: string): unknown => {
    if (Array.isArray(value)) return value.map((item: unknown) => visit(item, path));
    if (isMapping(value))
      return Object.fromEntries(
        Object.entries(value).map(([key, item]) => [key, visit(item, `${path}.${key}`)]),
      );
    if (typeof value !== "string" || !isCredential(value, path)) return value;
    const stem = [getAt(patch, "name") ?? [], path.split(".").slice(-2)].flat().map(String).join("-");
    const wanted = stem.replaceAll(/\W+/g, "-").slice(-48).replace(/^-/, "").toLowerCase();
    let name = wanted;
    for (let count = 2; (values.get(name)?.reveal() ?? value) !== value; count++) name = `${wanted}-${count}`;
    values.set(name, new Secret(value));
    return `\${secret:${name}}`;
  };
  return visit(patch, "");
}

function isCredential(value: string, path: string): boolean {
  if (value === "" || path.endsWith(".$patch")) return false;
  if (SECRET_PATH.test(path) || SECRET_TEXT.test(value)) return true;
  // castle would read these as a reference, but takes a stored value as it is.
  if (hasPlaceholder(value) || value.startsWith("@")) return true;
  return path.endsWith(".key") && KEY_TEXT.test(value);
}
