/** Marks that practically never occur in a short random value, and the sample values of GitHub, Stripe and jwt.io. */
const MARKS =
  /example|redacted|placeholder|change.?(?:me|it)|hunter2|letmein|x-oauth-basic|replace|opensesame|xxxxxx|your.{0,30}(?:here|token|key|secret|pass)|16C7e42F292c|4eC39HqLyjWD|SflKxwRJSMeK/i;
/** A longer value, such as a whole key, may contain a mark by chance. */
const MAX_MARKED_LENGTH = 120;

/** Variables and template syntax: `$TOKEN`, `<token>`, `{{ token }}`, `[TOKEN]`, `%TOKEN%`, `DB_PASSWORD`. */
const TEMPLATE = /^(?:\$[{(]|\$[A-Z_]+$|<|\{.*\}$|\{\{|\[.*\]$|%\w+%$|%\(|ENC\[|[A-Z]+(?:_[A-Z]+)+$)/;

const WORDS =
  /access|actual|admin|api|base64|content|database|deadbeef|demo|dummy|encoded|fake|github|gitlab|goes|here|hidden|insert|key|long|minio|my|not|p(?:[a4@]|%40)ss(?:w[o0]rd|wd)?|paste|personal|postgres|private|pwd|qwerty|random|real|removed|root|sample|s[e3]cr[e3]t|secure|some|string|strong|super|test|this|token|top|user|value|very|your/g;
/** An instruction, such as `put-the-deploy-token-there`. */
const PHRASE = /^(?=.*(?:token|password|secret))[a-z]+(?:[_-][a-z]+){2,}$/;
const SEQUENCES = "abcdefghijklmnopqrstuvwxyz 01234567890 9876543210";

/** Whether a value is a stand-in, as in tutorials: mostly words, repeated characters or sequences such as `abc123`. */
export function isPlaceholder(value: string): boolean {
  if (TEMPLATE.test(value) || (value.length <= MAX_MARKED_LENGTH && MARKS.test(value))) return true;
  if (PHRASE.test(value) || isEncodedPlaceholder(value)) return true;
  const text = value.toLowerCase().replaceAll(/[\s_-]/g, "");
  // A1b2C3d4 interleaves two sequences.
  if (text.includes("a1b2c3d4e5") || text.includes("1a2b3c4d5e")) return true;
  const isFiller = new Uint8Array(text.length);
  for (const { 0: match, index } of [...text.matchAll(WORDS), ...text.matchAll(/(.)\1{2,99}/g)]) {
    isFiller.fill(1, index, index + match.length);
  }
  for (let index = 0; index + 3 <= text.length; index += 1) {
    if (SEQUENCES.includes(text.slice(index, index + 3))) isFiller.fill(1, index, index + 3);
  }
  return isFiller.filter(Boolean).length >= text.length * 0.7;
}

/** Kubernetes and Talos require base64, so tutorials encode their placeholders too. */
function isEncodedPlaceholder(value: string): boolean {
  const decoded = Buffer.from(value, "base64").toString("latin1");
  const body = decoded.replaceAll(/-----[A-Z0-9 ]+-----/g, "").trim();
  return /^[\n -~]{15,}$/.test(decoded) && body !== "" && isPlaceholder(body);
}
