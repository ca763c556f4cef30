import { writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import { isUtf8 } from "node:buffer";
import { fitsInfisical } from "../../formats/secrets/infisical-value.ts";
import { isFormerValue, nameFormerValue } from "../../formats/secrets/former-value.ts";
import { putWithCopy } from "../../clients/secrets/values.ts";
import { EMPTY, isSameCluster } from "../../clients/secrets/version.ts";
import type { CastleContext, HostContext } from "../../cluster/context/context.ts";
import { fetchSecrets } from "../../cluster/secrets/current-secrets.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { readBareSpec } from "../../cluster/config/spec-file.ts";
import { explainHiddenCharacters } from "../../spec/mistakes/values.ts";
import { isValueName } from "../../spec/values.ts";
import { decodeValidText } from "../../support/decode-text.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { Secret } from "../../support/secret.ts";
import { readCurrentVersion } from "./recover.ts";
import { withStoreLock } from "./store-lock.ts";
import { readSavedVersions } from "./versions.ts";

const MAX_VALUE_MIB = 8;

type Input = AsyncIterable<string | Buffer> & { readonly isTTY?: boolean };

export interface SetValueResult {
  readonly castle: string;
  readonly store: string;
  readonly name: string;
  readonly former: string | undefined;
  readonly pending: boolean;
}

/**
 * Stores the value of a placeholder. `former` is the name under which the replaced value is kept.
 * @throws CastleError secrets/invalid-value
 */
export async function setValue(
  host: HostContext,
  file: string,
  name: string,
  input: Input,
): Promise<SetValueResult> {
  assertValueName(name);
  const context = { ...host, ...(await readBareSpec(host, file)) };
  const { castle } = context;
  const value = await readInput(input, name);
  const isInfisical = castle.secrets?.kind === "infisical";
  if (isInfisical && !fitsInfisical(value.reveal()))
    throw invalid(
      "The value is too large: Infisical accepts at most 1 MiB for each entry",
      "let Flux apply large manifests",
    );
  await fetchSecrets(context);
  const store = openSecretStore(context, context.report);
  const former = await withStoreLock(context, "secrets set", () =>
    putWithCopy({ store, now: context.now }, `value-${name}`, value),
  );
  const hidden = explainHiddenCharacters(name, value);
  if (hidden !== undefined) context.report({ type: "warning", ...hidden });
  if (castle.files?.has(`\${${name}}`) === true && (context.env[name] ?? "") !== "") {
    const message = `${name} is also set in the environment, so castle up would replace the stored value`;
    context.report({ type: "warning", message, hint: `unset ${name}` });
  }
  const pending =
    isInfisical && (await store.list()).some((one) => one.name === `value-${name}` && one.pending);
  return { castle: castle.name, store: store.description, name, former, pending };
}

/**
 * Stores a value for a castle.yaml that has just been written. Its backup location is not set up yet, so the store's
 * history starts with the next write.
 */
export async function storeNewValue(
  host: HostContext,
  file: string,
  name: string,
  value: Secret,
): Promise<void> {
  const context = { ...host, ...(await readBareSpec(host, file)) };
  const store = openSecretStore({ ...context, isTemporary: true });
  await withStoreLock(context, "init", () =>
    putWithCopy({ store, now: context.now }, `value-${name}`, value),
  );
}

export interface GetValueResult {
  readonly castle: string;
  readonly store: string;
  readonly name: string;
  readonly file: string;
}

/**
 * Writes the value of a placeholder to a new file that only the user can read.
 * @throws CastleError secrets/no-value, secrets/invalid-value
 */
export async function getValue(
  host: HostContext,
  file: string,
  name: string,
  destination: string,
): Promise<GetValueResult> {
  assertValueName(name);
  const context = { ...host, ...(await readBareSpec(host, file)) };
  const store = openSecretStore(context);
  const read = () => store.get(`value-${name}`);
  const former = isFormerValue(name)
    ? ((await read().catch(ignoreFailure)) ?? (await findFormerValue(context, name)))
    : undefined;
  const value = former ?? (await read());
  if (value === undefined) {
    throw new CastleError("secrets/no-value", {
      message: `${store.description} has no value ${name}`,
      hint: isFormerValue(name)
        ? "replaced values are in the history: run this on the computer that replaced it, or with access to the backup location"
        : "castle secrets list shows each stored value as value-NAME",
    });
  }
  const path = resolve(context.cwd, destination);
  await writeFile(path, value.reveal(), { flag: "wx", mode: 0o600 }).catch((cause: NodeJS.ErrnoException) => {
    const problem = cause.code === "EEXIST" ? "already exists" : `cannot be created (${cause.code})`;
    throw invalid(`${destination} ${problem}`, "specify a new file in a folder that you can write to");
  });
  return { castle: context.castle.name, store: store.description, name, file: path };
}

/** A replaced value, or a copy that the store or its queue once had. */
async function findFormerValue(context: CastleContext, name: string): Promise<Secret | undefined> {
  const current = (await readCurrentVersion(context).catch(ignoreFailure)) ?? EMPTY;
  const found = (await readSavedVersions(context, current))
    .flatMap(({ version }) =>
      version && isSameCluster(version, current) ? Object.entries(version.entries) : [],
    )
    .find(([one, entry]) => one === `value-${name}` || nameFormerValue(one, entry) === name);
  return found && new Secret(found[1].value);
}

function invalid(message: string, hint: string): CastleError {
  return new CastleError("secrets/invalid-value", { message, hint });
}

/** The argument is not quoted: it may be NAME=VALUE. */
function assertValueName(name: string): void {
  if (isValueName(name)) return;
  throw invalid(
    "The name of a value consists of letters, digits, _, - and ., does not begin with -, and is not a number",
    "pass the value itself on standard input: castle secrets set NAME < FILE",
  );
}

async function readInput(stdin: Input, name: string): Promise<Secret> {
  const hint = `castle secrets set ${name} < FILE`;
  if (stdin.isTTY === true) throw invalid("The value must come from a file or a pipe", hint);
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of stdin) {
    const bytes = Buffer.from(chunk);
    size += bytes.length;
    if (size > MAX_VALUE_MIB * 2 ** 20)
      throw invalid(`The value is larger than ${MAX_VALUE_MIB} MiB`, "let Flux apply large manifests");
    chunks.push(bytes);
  }
  const input = decodeValue(Buffer.concat(chunks));
  if (input === undefined)
    throw invalid(
      "The value is not UTF-8 or UTF-16 text",
      "save it as UTF-8, or encode binary data with base64",
    );
  const text = BINARY.test(input) ? input : input.replace(/^([^\r\n]*)(?:\r*\n|\r)$/, "$1");
  if (text === "") throw invalid("The value is empty", hint);
  return new Secret(text);
}

/** Control characters other than tabs and line ends. */
const BINARY = /[^\P{Cc}\t\r\n]/u;

function decodeValue(bytes: Uint8Array): string | undefined {
  const text = decodeValidText(bytes);
  // Binary data that starts like a byte order mark is mostly valid UTF-16, and decoding it would change its bytes.
  return text !== undefined && BINARY.test(text) && !isUtf8(bytes) ? undefined : text;
}
