/* Finds credentials in text of any format: scripts, command lines, and TOML, INI or env files. */
import {
  classifyName,
  isCredentialFile,
  isHarmless,
  isIdentifierName,
  isLoginOrHook,
  isSetting,
  isUnexplainedVariable,
  looksLikePassword,
  looksRandom,
} from "./credential-names.ts";

/** The offsets of the first character, and after the last. */
export type Span = readonly [number, number];

export function shiftSpans(spans: readonly Span[], offset: number): readonly Span[] {
  return spans.map(([start, end]) => [start + offset, end + offset]);
}

/** All of a text but the white space around it. */
export function spanAll(text: string): readonly Span[] {
  return text.trim() === "" ? [] : [[text.length - text.trimStart().length, text.trimEnd().length]];
}

/** One word of a shell, with its quoted parts. */
const WORD = String.raw`(?:\$\([^()\n]*\)|"(?:[^"\\]|\\[^])*"|'[^']*'|\\.|\S)(?:"[^"\n]*"|'[^'\n]*'|\\.|[^\s"',;]|["',;](?![\s\]},;]|$))*`;
/** Between two arguments: in a shell, in an array, or in a YAML list. */
const GAP = String.raw`(?:["'],\s*|["']?\r?\n[ \t]*- +|(?:[ \t]|\\\r?\n)+)`;
const NAME = String.raw`(?<![\w.-])(?<name>[\w.-]{1,100})`;

/** In a pattern, the group `value` is the credential. */
function compile(source: string, flags = ""): RegExp {
  const parts = { VALUE: `(?<value>${WORD})`, WORD, GAP, NAME };
  const filled = Object.entries(parts).reduce(
    (text, [name, part]) => text.replaceAll(`<${name}>`, () => part),
    source,
  );
  return new RegExp(filled, `dgm${flags}`);
}

type Filter = (value: string, name: string, start: number) => boolean;

function findMatches(
  text: string,
  patterns: readonly RegExp[],
  accepts: Filter = () => true,
): readonly Span[] {
  return patterns.flatMap((pattern) =>
    [...text.matchAll(pattern)].flatMap((match): readonly Span[] => {
      const [from, to] = match.indices?.groups?.["value"] ?? [match.index, match.index + match[0].length];
      const quote = /^("""|'''|"|')[^]*\1$/.exec(text.slice(from, to))?.[1]?.length ?? 0;
      const [start, end] = [from + quote, to - quote];
      const value = text.slice(start, end);
      return !isHarmless(value) && accepts(value, match.groups?.["name"] ?? "", start) ? [[start, end]] : [];
    }),
  );
}

const isSensitive: Filter = (value, name) => classifyName(name) === "sensitive" || isLoginOrHook(name, value);

const SHAPES = [
  String.raw`-----BEGIN (?!CERTIFICATE|(?:\w+ )?PUBLIC KEY|X509 CRL)[^]*?(?:-----END [\w ]+-----|(?![^]))`,
  String.raw`\b(?:gh[pousr]_|github_pat_|gl(?:pat|rt|dt)-|glsa_|glc_|xox[a-z]-|xapp-|tskey-|hskey-|dckr_pat_|do[opr]_v1_|hv[sbr]\.|[sr]k_(?:live|test)_|sk-|SG\.|AIza|ya29\.|GOCSPX-|ops_ey|dp\.st\.|AGE-SECRET-KEY-|eyJ)[\w.+/=-]{8,}`,
  String.raw`\bA[KS]IA[A-Z\d]{16}\b|\b(?:hf|npm)_[A-Za-z\d]{20,}|(?<!\d)\d{6,12}:[\w-]{35}`,
  // Join tokens of Talos and Kubernetes, Proxmox tokens, and password hashes.
  String.raw`(?<![\w./-])(?=[a-z.]{0,22}\d)[a-z\d]{6}\.[a-z\d]{16}(?![\w./-])`,
  String.raw`@\w+![\w.-]+=(?<value>[\w-]+)`,
  String.raw`(?:\$(?:[156y]|2[abxy]|apr1|argon2\w*|pbkdf2[\w-]*|scrypt)\$|\{S?SHA\d*\})[\w$./+=,-]{6,}`,
  String.raw`\b(?:Bearer|Basic) (?![a-zA-Z][a-z]*(?:[\s.,]|$))(?<value>[\w.+/=~-]+)`,
  // URLs: the login, and the path of a hook. A user name may be a token too.
  String.raw`://(?!git@|\$\{?\w+\}?:\$\{?[A-Z_]+\}?@)(?<value>[^\s/"]+|[^\s/:"]*:(?!\d+/)[^\s"]+)@`,
  String.raw`(?<![^\s"'=])[\w.-]+:(?!//)(?<value>[^\s"]+)@(?!sha\d)[\w[]`,
  String.raw`://(?:(?:hooks\.|hc-ping\.|ntfy\.)[\w.:-]+/|[^\s"']{1,200}?/(?:(?:web)?hooks?\w*/|push/|ping/|tokens?/|bot(?=\d)))(?<value>[^\s"']+)`,
].map((source) => compile(source));
const QUERY = compile(String.raw`[?&](?<=://[^\s"']{1,2000})(?:(?<name>[\w.-]+)=)?(?<value>[^\s"'&]+)`);

const isPrivate: Filter = (_, name) => /sensitive|unknown/.test(classifyName(name)) && name !== "sslmode";

/** What is a credential wherever it is. */
export function findShapes(text: string): readonly Span[] {
  return [...findMatches(text, SHAPES), ...findMatches(text, [QUERY], isPrivate)];
}

const FLAGS = [
  String.raw`(?<![\w.-])(?<name>--?[a-zA-Z][\w.-]{1,100})(?<!-stdin)(?=<GAP>(?!["']?--|-\w?\s|[|&<>;])<VALUE>)`,
  // iscsiadm, and commands such as "config set NAME VALUE".
  String.raw`(?:-n|--name)(?:=|<GAP>)<NAME><GAP>(?:-v|--value)(?:=|<GAP>)<VALUE>`,
  String.raw`\b(?:set|setenv|ENV|\w*[hH]eader)[ \t]+\$?<NAME>(?<!community)[ \t]+<VALUE>`,
  String.raw`\(["']<NAME>["'], *(?<value>"[^"]*"|'[^']*')`,
].map((source) => compile(source));
const COMMANDS = [
  String.raw`(?<![\w-])(?:-[a-zA-Z]{0,4}[uU]|--(?:proxy-)?user)(?:=|<GAP>)?(?=["']?(?!\d+:)[^\s:%=/]*[:%](?!//))<VALUE>`,
  String.raw`--from-literal(?:=|<GAP>)(?:[\w.-]+=)?<VALUE>`,
  String.raw`\b(?:(?:mysql|mariadb|mongo)\w*|sshpass|login|upscmd|upsrw|7z)\b.{0,300}? -p *<VALUE>`,
  String.raw`\b(?:(?:redis|valkey)-cli\b.{0,300}? -a|ldap\w+ .{0,300}?-w|openssl .{0,300}? -[kK]|(?:ipmitool|mosquitto_\w+|zip|unzip)\b.{0,300}? -P) +<VALUE>`,
  String.raw` -[cAX](?<=\bsnmp\w+.{0,300}) +<VALUE>`,
  String.raw`\b(?:service install|(?:vault|bao) login|operator unseal|add-authtoken|wpa_passphrase <WORD>|alias set \S+ \S+ \S+) +<VALUE>`,
  String.raw`\bhtpasswd +-\w*b\w* +(?<value>[^\r\n|>]+)`,
  String.raw`\b(?:echo|printf) +(?:-\w+ +)?(?<value>[^|\n]{1,4000}?) *\|[^\n]{0,300}?(?:passw|login|cryptsetup|base64|sudo -S|wg )`,
  String.raw`(?:passw|login|cryptsetup).{0,300}<<< *<VALUE>`,
].map((source) => compile(source));
/** These take a password, key or token, but also a port, path or type. */
const SHORT_FLAG = compile(
  String.raw`(?<![\w-])-[pPkt](?<!\b(?:\w*tables\S*|u?mount|mkfs|modprobe|logger|build|docker run|exec|ssh-keygen|mosquitto_\w+|mkdir|cp|patch|read|curl|apply)\b[^\n;&|]{0,200})<GAP><VALUE>`,
);

export function findArguments(text: string): readonly Span[] {
  return [
    ...findMatches(text, FLAGS, isSensitive),
    ...findMatches(text, COMMANDS),
    ...findMatches(
      text,
      [SHORT_FLAG],
      (value) => !isSetting(value) && !/^(?:tcp|udp|icmp|all|\W+)$|^\$/.test(value),
    ),
  ];
}

const SIGN = String.raw`\\?["']?\]?[ \t]*(?:=>|[:+?]?=(?!=)|:(?=[ \t"'\\[{])|(?<=["']):)[ \t]*(?![ \t])`;
const ASSIGNMENTS = [
  String.raw`<NAME>${SIGN}(?=(?:(?:Basic|Bearer|Token) (?!\$))?(?!Bearer \$)(?<value>"""[^]*?"""|'''[^]*?'''|\[(?:"[^"]*"|\[[^[\]"]*\]|[^[\]"])*\]|\{[^}]*\}+|<<-?["']?(?<end>\w+)[^]*?^\s*\k<end>|(?!"""|''')<WORD>))`,
  // Without quotes, a value may have spaces: to the end of its line, or of the quotes around the assignment.
  String.raw`^[ \t#;-]{0,80}<NAME>${SIGN}(?!["']|\$[({A-Z]|\S+ \S+ --?\w)(?<value>(?:.*\\\r?\n)*.*\S)`,
  String.raw`(?<quote>["'])<NAME>(?:=|: ?)(?<value>(?:(?!\k<quote>).)+)\k<quote>`,
  String.raw`(?<![/:])<NAME>(?<=pass|password|token|secret|key):(?!//|\?)[-=]?(?<value>[^\s"'}]+)(?<!\$\{secret:[\w.-]+)`,
  // YAML and XML inside other text.
  String.raw`^(?<indent>[ \t]*)<NAME> ?[:=][ |>+-]*\r?\n\k<indent>(?:[ \t]+|- )(?<value>\S.*(?:\r?\n\k<indent>[ \t-].*)*)`,
  String.raw`\b(?:name|key)["']?[:=] *["']?<NAME>["']?(?:,?\s*["']?value["']?[:=] *|>)(?<value>"[^"]*"|[^\r\n<]+)`,
  String.raw`<<NAME>(?: [^<>]*)?>(?<value><!\[CDATA[^]*?\]\]>|[^<]+)</`,
  // A name and its value without a sign, as in keepalived.conf and redis.conf.
  String.raw`^[ \t]*(?!-)<NAME>[ \t]+(?![=:{-])(?<value>\S(?:.*[^\s;{])?);?[ \t]*$`,
].map((source) => compile(source, "i"));
const DIRECTIVES = [
  String.raw`^[ \t#]*MONITOR[ \t]+\S+[ \t]+\d+[ \t]+<WORD>[ \t]+<VALUE>`,
  String.raw`^[ \t#]*(?:CERTIDENT|createUser|(?:incoming|outgoing)user|com2sec \S+)[ \t]+<WORD>[ \t]+(?<value>.*\S)`,
  // FRR, BIRD, BIND, HAProxy, netrc, IPsec, chrony, and SQL.
  String.raw`(?<![\w/.$])(?:password|passwd|authentication-key|key-string|auth_pass|md5|stats auth|identified by)[ \t]+(?:\d[ \t]+)?(?![-=:{|<>&]|(?:and|authentication|every|file|for|from|in|is|of|or|to|with)\s)<VALUE>`,
  String.raw`\b(?:secret|token|psk|eap|xauth)[ \t]+(?=["'])<VALUE>`,
  String.raw`\b(?:password|passphrase|token) is:? (?<value>\S*[\d-]\S*|\S+$)`,
  String.raw`[ \t](?:key|secret|token|psk)[ \t]+(?:\d[ \t]+)?(?=\w\S*[\d-])(?<value>[^\s;]{6,})`,
  String.raw`^[ \t]*(?:login|user|account|snmp-server(?= community))[ \t]+[\w.@-]+[ \t]+(?!password\b)<VALUE>`,
  String.raw`^\d+[ \t]+(?:M|SHA\d+|AES\d+)[ \t]+<VALUE>`,
  String.raw`^[\w.*-]+:(?:\d+|\*):[\w*-]+:[\w*-]+:(?![\da-f:/]*:)(?<value>.+)`,
  String.raw`\biscsi:(?<value>\S+)@`,
].map((source) => compile(source, "i"));
const REDIRECTIONS = [
  String.raw`\b(?:echo|printf) +(?:-\w+ +)?(?<value>[^>\n]{1,4000}?) *(?:>>?|\| *tee(?: -a)?) *(?<name>\S+)`,
  String.raw`^(?=.*(?:>|\btee) *(?<name>[^\s<]+)).*<<-? *["']?(?<end>\w+).*\r?\n(?<value>[^]*?)\r?\n\s*\k<end>`,
].map((source) => compile(source));
const VARIABLE = compile(String.raw`^(?:export )?(?<name>[A-Z][A-Z\d_]*)=(?<value>[^\s$(]+)$`);
const SECTION = compile(
  String.raw`^[ \t]*\[(?:.*\.)?(?<name>[\w-]+)\]\s+(?<value>[^\s[].*(?:\r?\n\s*[^\s[].*)*)`,
);

/** Finds credentials by their name or position, as in `password=…` or `--token …`. */
export function findNamed(text: string): readonly Span[] {
  return [
    ...findArguments(text),
    ...findMatches(text, ASSIGNMENTS, isSensitive),
    ...findMatches(text, DIRECTIVES),
    ...findMatches(text, [VARIABLE], (value, name) => isUnexplainedVariable(name, value)),
    ...findMatches(text, REDIRECTIONS, (_, path) => isCredentialFile(path)),
    ...findMatches(text, [SECTION], isSensitive).flatMap((span) =>
      shiftSpans(findAllValues(text.slice(...span)), span[0]),
    ),
  ];
}

const LINE = compile(
  String.raw`^[ \t]*(?!#[ !]|\[.*\]$)(?:(?:export )?(?<name>[A-Za-z_.-]{1,60})[ \t]*=[ \t]*(?=[^\s=]))?(?<value>\S(?:.*\S)?)`,
);

/** For a file or section that is meant for credentials: everything but names and what describes a credential. */
export function findAllValues(text: string): readonly Span[] {
  return findMatches(maskPublic(text), [LINE], (_, name) => classifyName(name) !== "descriptive");
}

const PUBLIC =
  /-----BEGIN (CERTIFICATE|(?:\w+ )?PUBLIC KEY(?: BLOCK)?)-----[\w\s+/=\\]*-----END \1-----|\bsha(?:256|512):[\da-f]+|\b(?:ssh-\w+|ecdsa-sha2-\w+) AAAA\S+|\bage1\w{58}|\/dev\/[\w/.:-]+|\biqn\.\d[\w.:-]+|factory\.talos\.dev\/[\w/-]+|\/\/(?:raw\.githubusercontent|github)\.com\/[\w/.-]+/g;

const mask = (found: string) => " ".repeat(found.length);

/** Replaces certificates, public keys, digests and the like with as many spaces. */
function maskPublic(text: string): string {
  return text
    .replaceAll(PUBLIC, mask)
    .replaceAll(/LS0tLS1CRUdJTi[\w+/=]+/g, (found) =>
      Buffer.from(found, "base64").toString().replaceAll(PUBLIC, "").trim() === "" ? mask(found) : found,
    );
}

/** The name that is assigned the word at this offset, or the word before it. */
function readNameBefore(text: string, offset: number): string {
  return (
    /(?<![\w.-])([\w.-]+)["'}]?[ \t=:]+["'[]*[^\s="',;&]*$/.exec(
      text.slice(Math.max(0, offset - 120), offset),
    )?.[1] ?? ""
  );
}

/** Generated strings. Base64 that is wrapped counts as one. */
export function findRandom(text: string): readonly Span[] {
  return findMatches(
    maskPublic(text),
    [/(?:[A-Za-z\d+/]{60,}\r?\n[ \t]*)+[A-Za-z\d+/]+=*$|[\w+/-]{16,}(?:={1,2}(?![\w/$]|["']\w))?/gm],
    (run, _, start) => looksRandom(run) && !isIdentifierName(readNameBefore(text, start)),
  );
}

/** Finds words that look like passwords, unless the name before them shows that they are ordinary settings. */
export function findDoubtful(text: string): readonly Span[] {
  return findMatches(maskPublic(text), [/[^\s"'`=,;()[\]{}<>|]{6,}/g], (word, _, start) => {
    if (!looksLikePassword(word) || /^ ?(?:=[^=\n]|\()/.test(text.slice(start + word.length))) return false;
    const name = readNameBefore(text, start);
    return text[start - 1] !== "{" && /sensitive|unknown/.test(classifyName(name)) && !isIdentifierName(name);
  });
}
