import { isText } from "../pack/media-types.ts";
import { isPlaceholder } from "./placeholder.ts";

/** Content that must never be published. Rule names are stable; messages contain the rule, never the value. */
interface SecretRule {
  readonly rule: string;
  /** A pattern that is part of every match. All of them are searched first, because almost no file has one. */
  readonly mark: string;
  /** Its first group is the secret value. */
  readonly pattern: RegExp;
  /** The value is too long to print, so articles show only its beginning. */
  readonly isLong?: boolean;
}

function tokenRule(rule: string, mark: string, value: string): SecretRule {
  return { rule, mark, pattern: new RegExp(String.raw`\b${mark}(${value})`, "g") };
}

const RULES: readonly SecretRule[] = [
  {
    rule: "private-key",
    mark: "PRIVATE KEY",
    pattern:
      /-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----\s*(?:[\w-]+: .*\n\s*){0,3}([A-Za-z0-9+/=]{40}[A-Za-z0-9+/=\s]{0,4096})/g,
    isLong: true,
  },
  {
    // An Ed25519, EC, RSA, OpenSSH or PKCS #8 key in base64, as in a talosconfig or a TLS Secret.
    rule: "private-key",
    mark: "LS0tLS1CRUdJTi",
    pattern:
      /(?<!client-key-data"?:\s{0,9}["']?)LS0tLS1CRUdJTiB(?:FRDI1NTE5IFBSSVZB|FQyBQUklW|SU0EgUFJJ|PUEVOU1NIIFBS|QUklWQVRF)([A-Za-z0-9+/=]{120,4096})/g,
    isLong: true,
  },
  tokenRule("age-identity", "AGE-SECRET-KEY-(?:PQ-)?1", "[0-9A-Z]{50,58}"),
  tokenRule("aws-access-key", "AKIA", String.raw`[A-Z2-7]{16}\b`),
  tokenRule("github-token", "gh[pousr]_", "[A-Za-z0-9]{36,99}"),
  tokenRule("github-token", "github_pat_", "[A-Za-z0-9_]{60,99}"),
  tokenRule("gitlab-token", "glpat-", "[A-Za-z0-9_-]{20,99}"),
  tokenRule("docker-token", "dckr_pat_", "[A-Za-z0-9_-]{20,99}"),
  tokenRule("npm-token", "npm_", "[A-Za-z0-9]{36,99}"),
  tokenRule("slack-token", "xox[abprs]-", "[0-9]{6}[A-Za-z0-9-]{10,99}"),
  tokenRule("stripe-key", "sk_live_", "[A-Za-z0-9]{24,99}"),
  {
    rule: "kubeconfig-key",
    mark: "client-key-data",
    pattern: /client-key-data"?:\s*["']?([A-Za-z0-9+/=]{60,4096})/g,
    isLong: true,
  },
  {
    rule: "kubernetes-token",
    mark: "eyJhbGciOi",
    pattern: /\btoken:\s*eyJhbGciOi[\w-]+\.[\w-]+\.([\w-]{20,4096})/g,
    isLong: true,
  },
  {
    rule: "talos-secrets",
    mark: "secretbox[Ee]ncryption[Ss]ecret",
    pattern: /secretboxEncryptionSecret:\s*["']?([A-Za-z0-9+/=]{20,99})/gi,
    isLong: true,
  },
  {
    rule: "password-in-address",
    mark: String.raw`://[\w.-]{1,64}:`,
    // A password that repeats the user name is a default, as in postgres://keycloak:keycloak@db.
    pattern:
      /\b(?:https?|ssh|postgres(?:ql)?|mysql|redis|amqp):\/\/[\w.-]{1,64}:(?!pass(?:w|phrase|[^a-z])|secret|xxxx|\*|[a-z_-]*pass(?:word)?\d{0,4}@)([^\s@/"'<>:$&;]{8,64})(?<!\/\1:\1)@[\w.-]+/gi,
  },
];

const MARKS = new RegExp(RULES.map(({ mark }) => mark).join("|"));
/** A password of plain words, in the URL of a host that is local or reserved for documentation. */
const SAMPLE_LOGIN =
  /:[A-Z]?[a-z_-]+\d{0,5}!?@(?:localhost|127\.0\.0\.1|host(?:name)?|(?:[\w.-]+\.)?example(?:\.(?:com|net|org))?)\.?$/;
const ELLIPSIS =
  /^ ?(?:[[(<]|&lt;)? ?(?:\.{3}|…|&hellip;|\*{3}|snip|skip|omit|truncated|redacted|removed|rest of|more )/i;
/** Up to three lines of a key, followed by an ellipsis, are an excerpt. */
const MAX_EXCERPT_LENGTH = 210;

/** Names of files and folders that usually hold credentials. */
const NAME = String.raw`(?:^|/)(?:\.env(?:\.[^/]*)?|\.netrc|\.npmrc|\.pypirc|id_(?:rsa|dsa|ecdsa|ed25519)|kubeconfig|talosconfig|\.docker|\.kube|\.ssh|\.aws|terraform\.tfstate(?:\.[^/]*)?|[^/]*\.(?:p12|pfx|jks|keystore|kdbx))`;
const CREDENTIAL_FILE = new RegExp(
  String.raw`${NAME}(?:/(?:.*/)?(?:[^./]+|(?!index\.|feed\.)[^/]+\.(?:ya?ml|conf|config|json|txt|bak)))?$`,
  "i",
);
const ASSIGNMENT =
  /(?:(?:pass(?:word|wd)?|pwd|secret|token|auth|ciphertext|key(?:-data|_base)?)["']?[ \t]*[=:]|^(?:(?:machine|default|login)\b.*)?[ \t]*password )[ \t]*["']?([^\s"',]{6,4096})/gim;
/** A value on its own line, as in a YAML block or a key store in base64. */
const ENCODED_LINE = /^[ \t]*([\w+/.-]{40,4096})(?![\w+/.-]{0,99}(?::|=[^=\s]))/gm;

export const SECRET_FILE_RULE = "secret-file-name";

/** Whether a path is named like a credential file, or like the folder of one. */
export function hasCredentialName(path: string): boolean {
  return CREDENTIAL_FILE.test(path) && !/\.html?$/i.test(path);
}

/** The rules that a file breaks. A credential file's name is no finding, but makes any password in it one. */
export function findSecrets(path: string, content: Buffer): readonly string[] {
  if (MARKS.test(content.toString("latin1"))) {
    const text = stripMarkup(content.toString("utf8"));
    const rules = RULES.filter((rule) => breaksRule(text, rule)).map(({ rule }) => rule);
    if (rules.length > 0) return [...new Set(rules)];
  }
  return hasCredentialName(path) && holdsCredentials(content) ? [SECRET_FILE_RULE] : [];
}

/** Undoes syntax highlighting and the escaping of pages, feeds and search indexes. */
function stripMarkup(text: string): string {
  return text
    .replaceAll("&amp;", "&")
    .replaceAll(/<\/?span(?: (?:class|style)=(?:"[^"<>]*"|[^\s"<>]*))*>/g, "")
    .replaceAll(/(?:\\r|\r)?(?:\\n|\n)|<br ?\/?>|&#xA;/g, "\n")
    .replaceAll(/&#34;|&quot;/g, '"')
    .replaceAll("&#43;", "+");
}

function breaksRule(text: string, { pattern, isLong }: Pick<SecretRule, "pattern" | "isLong">): boolean {
  return [...text.matchAll(pattern)].some(({ 0: match, 1: found = "", index }) => {
    const value = found.replaceAll(/\s/g, "");
    if (isPlaceholder(value) || SAMPLE_LOGIN.test(match)) return false;
    if (isLong !== true || value.length > MAX_EXCERPT_LENGTH) return true;
    const after = text.slice(index + match.length, index + match.length + 20);
    return !ELLIPSIS.test(after) && !/\.{3}|…|x{8}/i.test(value);
  });
}

/** Key stores and Terraform state cannot be checked value by value. */
function holdsCredentials(content: Buffer): boolean {
  if (!isText(content)) return true;
  const text = content.toString("utf8");
  return (
    /"(?:lineage|terraform_version)":/.test(text) ||
    [ASSIGNMENT, ENCODED_LINE].some((pattern) => breaksRule(text, { pattern, isLong: true }))
  );
}
