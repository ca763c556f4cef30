/* What the name of a setting, and the form of its value, say about whether it is a credential. */

const anyOf = (words: string) => `(?:${words.trim().split(/\s+/).join("|")})`;

const SENSITIVE = new RegExp(
  String.raw`secret|token|passw|passphrase|passcode|credential|psk|\b${anyOf(`
    [a-z]*keys? (?!bypass)[a-z]*pass [a-z]*pwd? [a-z]*auths? authentication authorization bearer community cookie creds?
    dockerconfigjson dsn headers? hmac jwt licen[cs]e macaroon md5 mnemonic pat pepper pin r[ow]community salt sas seed sig
    signature t?otp (?:access|activation|claim|enrollment|invite|join|pairing|recovery|registration|setup).code
  `)}\b`,
);
/** As the last word, these describe or locate a credential: secretName, --token-file. */
const ATTRIBUTE = anyOf(`
  algorithms? algs annotations? apiversion audiences? backend burst class configmap count dir directory disabled? driver duration
  effect enabled? endpoints? expiration expiry file filename format groups? host images? interval issuer kind labels? length level
  limit [a-z]*methods? claim encoding plural singular mode name namespaces? operator optional path period policy port prefix provider refs? region repository
  replicas required resources scopes? seconds selectors? size strategy timeout ttl type urls? usages version
`);
const DESCRIPTIVE = new RegExp(
  String.raw`\b${ATTRIBUTE}$|\b(?:public|pub|topology|label|taint) ?keys?$|\bexisting\b.*secret|\bpull secrets$|\bproxy pass$|\b(?:set|add) header$|\bfrom secret$|^(?:enable|disable|no|skip|use) (?!secret$|password$)|^oauth proxy$|^requestheader |^tls cipher`,
);
const ORDINARY = new RegExp(
  String.raw`\b${anyOf(`
    addr address(?:es)? app arch args blacklist bucket cidrs? cluster color component database debug description devices? dns domains? email
    env environment features flags godebug home hostname hosts iface instance interfaces? ips? lang language locale location log
    loglevel metrics model modules? names network node options opts profile protocol proxy rack role room routes runtime servers?
    service site subnets? symlink tags? target term timezone title tz user username vendor verbosity zone
  `)}$|^lc `,
);
/** Their values look random, but are public. */
const IDENTIFIER =
  /\b(?:checksum|digest|duid|fingerprint|sha|wwid|wwn)\b|\b(?:commit|device|disk|image|installer|interface|links?|match|modalias|name|parent|(?:public|pub) ?keys?|revision|serial|tag|uu?id)$|^tunnel$/;

/** TS_AUTHKEY, ts-authkey and tsAuthkey2 all become "ts authkey". */
function splitName(name: string): string {
  return name
    .replaceAll(/(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z]{2})/g, " ")
    .toLowerCase()
    .replaceAll(/(?:(?!(?<=md)5)[^a-z])+/g, " ")
    .trim();
}

export type NameClass = "sensitive" | "descriptive" | "ordinary" | "unknown";

export function classifyName(name: string): NameClass {
  // The domain of a label or an annotation says nothing about its value.
  const words = splitName(name.replace(/^[\w.-]+\//, ""));
  if (/\b(?:webhook|secret|ping|push|heartbeat|healthchecks?|notif\w+) urls?$/.test(words))
    return "sensitive";
  // Here the last word says whose credential it is.
  if (/(?:password|token|api key) (?:backend|driver|host|operator|provider|repository)$/.test(words))
    return "sensitive";
  if (DESCRIPTIVE.test(words)) return "descriptive";
  if (SENSITIVE.test(words)) return "sensitive";
  return ORDINARY.test(words) ? "ordinary" : "unknown";
}

export function isIdentifierName(name: string): boolean {
  return IDENTIFIER.test(splitName(name));
}

/** Whether a file with this path is meant for credentials. */
export function isCredentialFile(path: string): boolean {
  // "auth" is also in the names of files with settings.
  const words = splitName(path).replace(/\bauth\w*(?=.* (?:part|toml)$)/, "");
  return (
    SENSITIVE.test(words) ||
    /\b(?:keyfile|keyring|keytab|private|shadow|userlist|logins?|accounts)\b|(?<!upsd )\busers\b/.test(words)
  );
}

const SWITCH = /^(?:|[01]|true|false|yes|no|on|off|null|none|enabled|disabled)$/i;
const VARIABLE =
  /^(?:(?:Bearer|Basic) )?(?:\$[A-Z_]+|\$(?:[a-z]+_)*(?:key|password|secret|token)|\$\d|\$\{\w+\}|\$\(\w+\)|\$\(cat [\w/.-]+\)|\{\{[\w .$-]+\}\})$/;
const FILE =
  /^(?:file:\/*)?\/(?:certs?|config|data|dev|etc|home|host|mnt|opt|proc|root|run|secrets?|sys|system|tls|tmp|usr|var)\/[\w./-]+$/;

/** Whether a value is no credential even under a sensitive name: a switch, a variable, or the path of a file. */
export function isHarmless(value: string): boolean {
  return [SWITCH, VARIABLE, FILE].some((pattern) => pattern.test(value));
}

const SETTING = new RegExp(
  `^${anyOf(String.raw`
    -?\d{1,5}(?:[a-zA-Z]{1,3}|%)? v?\d+(?:[.:/-]\d+)+ [\da-f[]*:[\da-f]*:[\da-f:/\]]* :\d+ --?[a-z].* \.{0,2}/[\w./:@*-]*
    [\w+]+://.* [a-z\d.*-]*\.[a-z]{2,}(?::\d+)? localhost(?::\d+)?
  `)}$`,
);

/** Whether a value consists of short numbers, addresses, paths, URLs, and flags. */
export function isSetting(value: string): boolean {
  return value.split(/[\s,]+/).every((part) => isHarmless(part) || SETTING.test(part));
}

/** Whether neither the name nor the value of a variable shows that it is an ordinary setting. */
export function isUnexplainedVariable(name: string, value: string): boolean {
  return (
    classifyName(name) === "unknown" && !/^[a-z]{1,7}(?: [a-z]{1,7})?$/i.test(value) && !isSetting(value)
  );
}

/** Whether a value is a credential under a name that also has other uses: the URL of a hook, or USER:PASSWORD. */
export function isLoginOrHook(name: string, value: string): boolean {
  const words = splitName(name);
  if (/hooks?$/.test(words)) return value.includes("://");
  return /\b(?:user|login|account|admin)s?$/.test(words) && /^(?!system:|\d+:)[^\s:]+:(?!\/\/)\S/.test(value);
}

const TECHNICAL = new RegExp(
  `^${anyOf(String.raw`
    v\d.* 0[xo][\da-f]{1,8} (?:\d+[a-z]{1,3}){1,3} en[opsx]\d.* nvme\d.* ip[v46].* k[38]s.* [a-z]+(?:v\d|32|64|128|256|384|512)(?:sum)?
    (?:bond|bridge|cgroup|cilium|disk|docker|dummy|eth|fail|hidraw|http|layer|node|oauth|pkcs|python|renderd|rfc|route|socks|sqlite|tailscale|tty[a-z]*|video|virtio|vlan|watchdog|worker)\d+[a-z]*
    [a-z]*(?:25519|1305|509) chacha20 e1000e [a-z]*tls1\d
  `)}$`,
  "i",
);

/** Whether a word mixes letters with digits or signs, as passwords do. */
export function looksLikePassword(word: string): boolean {
  if (word.length < 6 || isSetting(word) || /[/\\]|^[$%]/.test(word)) return false;
  if (/[a-z\d][!#%^&][a-z\d]|\d[!#]$/i.test(word)) return true;
  return word
    .split(/[^a-z\d]/i)
    .some((part) => part.length >= 6 && /\d/.test(part) && /[a-z]/i.test(part) && !TECHNICAL.test(part));
}

/** Whether a run of Base64 characters looks generated. Unlike names and paths, it does not consist of words. */
export function looksRandom(run: string): boolean {
  if (/[\da-f]{24}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/i.test(run)) return true;
  if (run.length % 4 === 0 && /^[A-Za-z\d+/]+={1,2}$/.test(run) && /[\d+]|==/.test(run)) return true;
  const parts = run
    .split(/[^a-z\d]+/i)
    .filter((part) => part.length > 4 && !/^(?:v\d(?:alpha|beta)\d|en[px]\w+)$/.test(part));
  const length = parts.join("").length;
  const syllables = parts.join(" ").match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g) ?? [];
  return (
    length >= 16 &&
    (length / syllables.length < 3 || parts.some((part) => part.length >= 20 && /\d\D+\d+\D+\d/.test(part)))
  );
}
