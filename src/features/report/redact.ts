import { isIPv6 } from "node:net";
import { quoteLog } from "../../support/quote.ts";
import { findRandom, findShapes } from "../adopt/credential-text.ts";

/** Masks these values, and whatever has the form of a credential. */
export function maskSecrets(text: string, secrets: readonly string[]): string {
  let masked = quoteLog(text, secrets, Infinity).join("\n");
  for (const [start, end] of [...findShapes(masked), ...findRandom(masked)])
    masked = masked.slice(0, start) + "\0".repeat(end - start) + masked.slice(end);
  return masked.replaceAll(/\0+/g, "***");
}

const LOGIN = String.raw`(?<![\w.+*-])[\w.+*-]+@(?!sha\d)[\w-]+(?:\.[\w-]+)*(?:![\w.-]+)?`;
const MAC = String.raw`(?:[\da-f]{2}:){5}[\da-f]{2}(?!:?[\da-f])|(?<=\benx)[\da-f]{12}`;
const IPV4 = String.raw`(?<!\d)\d{1,3}(?:\.\d{1,3}){3}(?!\d)`;
const IPV6 = String.raw`(?<!\w)(?:[\da-f]{1,4}:|:(?=:))(?:[\da-f]{0,4}:){1,6}(?:[\da-f]{1,4}|(?<=::))(?!\w|\.\d)`;
const DOTTED = String.raw`(?<![\w-])(?:[\w-]+\.)+[a-z]{2,}(?![a-z\d])`;
/** Where a word without dots is the name of a host or a user. */
const NAMED =
  /(?::\/\/|\bUPID:|\blookup (?=\S+(?: on |: no such))|\bnodes\/(?=[\w-]+\/)|\/(?:home|Users)\/|\b(?:user|hostname(?: lookup)?|node)"?:? ["']|\b(?:VM|container) \d+ \(|\bDNS:)([a-z][\w-]*)(?![\w-]|\.\w)/gi;
/** A server that a program could not reach: NFS, Proxmox Backup Server, a proxy, Git, or SSH. */
const UNREACHED =
  /\b(?:mounting (?=[\w-]+:\/)|connect to (?=[\w-]+:\d)|resolve (?:server|hostname|host:|proxy:) |getaddrinfo [A-Z_]+ )([a-z][\w-]*)(?![\w-]|\.\w)/gi;
/** Lists of names: a VM inherits its host's search domains, which Talos logs, and a certificate names its hosts. */
const LISTED =
  /(?:search_?domains": \[|domainname": |certificate is valid for |Host: (?=\S+ is not in))((?:"?[\w.-]+"?(?:, (?:not )?)?)+)/gi;

/** These identify nobody, and the report is hard to read without them. */
const PUBLIC =
  /^(?:root|admin|castle|git|pve|pam|proxmox|vm|node|host|cluster|lab|talos|kubernetes|system|default|localhost|local|lan|home|127\.0\.0\.1|0\.0\.0\.0|::1?|node\.js|backup\.to|hypervisor\.proxmox\.ca|(?:github|gitlab)\.com|(?:[\w-]+\.)*(?:(?:k8s|kubernetes|fluxcd|cert-manager|metallb|cilium|ghcr|docker|quay)\.io|(?:talos|castle)\.dev))$/i;
const FILE =
  /\.(?:[jt]s|go|sh|[gx]z|md|tf|ya?ml|jsonl?|tfstate|hcl|age|pem|crt|key|conf|raw|iso|qcow2|tar|zst|log|lock|sock|tmp)$/;
const DOMAIN = /\.(?:[a-z]{2}|com|net|org|lan|local|home|internal|arpa|dev|app|xyz|cloud|test|example)$/i;
/** A key of castle.yaml or of Talos, a privilege, or a name in a program. */
const KEY =
  /^(?:hypervisor|network|nodes|talos|kubernetes|gitops|ingress|backup|machine|cluster|spec|metadata)\.|[A-Z]/;

/**
 * Replaces addresses, host names, and user names. Each gets the same placeholder wherever it occurs, such as address-2.
 * @param known names, each with the prefix of its placeholder
 */
export function replaceNames(text: string, known: readonly (readonly [string, string])[]): string {
  const listed = [...text.matchAll(LISTED)].flatMap(
    ([, list = ""]) => list.match(/(?!not )\b[\w.-]*\w/g) ?? [],
  );
  const single = [...text.matchAll(NAMED), ...text.matchAll(UNREACHED)].map(([, name = ""]) => name);
  const found = [...single, ...listed].map((name) => [name, "name"] as const);
  const kinds = new Map([...found, ...known].map(([name, kind]) => [name.toLowerCase(), kind]));
  const names = [...kinds.keys()]
    .filter((name) => name.length > 1 && !PUBLIC.test(name))
    .toSorted((one, other) => other.length - one.length)
    .map((name) => name.replaceAll(/\W/g, (sign) => (sign < "\x7f" ? `\\${sign}` : sign)));
  const NAME = String.raw`(?:(?<![a-z\d])|(?<=%[\da-f]{2}))(?:${names.join("|") || "(?!)"})(?![a-z\d])`;
  const placeholders = new Map<string, string>();
  const replace = (word: string, fallback: string) => {
    if (PUBLIC.test(word)) return word;
    const [key, kind = fallback] = [word.toLowerCase(), kinds.get(word.toLowerCase())];
    const count = [...placeholders.values()].filter((other) => other.startsWith(`${kind}-`)).length;
    if (!placeholders.has(key)) placeholders.set(key, `${kind}-${count + 1}`);
    return placeholders.get(key) ?? "";
  };
  const inside = (word: string) => word.replaceAll(new RegExp(NAME, "gi"), (name) => replace(name, "name"));
  const pattern = new RegExp(`(${LOGIN})|(${MAC})|(${IPV4})|(${IPV6})|(${DOTTED})|${NAME}`, "gi");
  return text.replaceAll(pattern, (word, ...[login, mac, v4, v6]: unknown[]) => {
    if (login !== undefined) return replace(word, "user");
    if (mac !== undefined) return replace(word, "mac");
    if (v4 !== undefined || isIPv6(word)) return replace(word, "address");
    if (v6 !== undefined || PUBLIC.test(word)) return word;
    const isHost = !FILE.test(word) && (DOMAIN.test(word) || !KEY.test(word));
    return isHost ? replace(word, "host") : inside(word);
  });
}
