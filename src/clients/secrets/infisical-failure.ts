import { CastleError } from "../../support/errors/castle-error.ts";

/** A location in Infisical, for messages. */
export interface InfisicalPlace {
  /** Without a slash at its end. */
  readonly url: string;
  readonly project: string;
  readonly environment: string;
  /** The cluster's folder, for example /castle/fortress. */
  readonly path: string;
}

/** The purpose of a call, which determines what a rejection means. */
export type InfisicalTask = "login" | "read" | "folder" | "write";

/** The SDK throws classes that it does not export, with the status in the text. */
const STATUS = /\[StatusCode=(\d{3})\]\s*(.*)$|status (\d{3})$/s;
const NOT_ALLOWED = /not allowed to (\w+) on (secret-folders|secrets)/;
/** The labels that Infisical's role editor shows for the API's actions. */
const RIGHTS: Readonly<Record<string, string>> = {
  read: "Read Value",
  describeSecret: "Describe Secret",
  readValue: "Read Value",
  create: "Create",
  edit: "Modify",
};

/** Why a call to Infisical failed; the message quotes Infisical's own. */
export function toInfisicalError(place: InfisicalPlace, task: InfisicalTask, cause: unknown): CastleError {
  if (cause instanceof CastleError) return cause;
  const output = cause instanceof Error ? cause.message : String(cause);
  const [, status = "", words = output, bare = "0"] = STATUS.exec(output) ?? [];
  const code = Number(status === "" ? bare : status);
  if (code === 0) return unreachableError(place, output, cause);
  if (code === 429 || code >= 500) {
    // The server is reachable but cannot serve the request now.
    const fails = task === "read" || task === "login" ? "fails" : "serves reads but fails on writes";
    const [does, hint] =
      code === 429
        ? ["is rate limiting requests", "wait a minute, then: castle secrets sync"]
        : [fails, "check the server's log; when it works again, run castle secrets sync"];
    const message = `Infisical at ${place.url} ${does} (${code}): ${words}`;
    const details = { url: place.url, status: code };
    return new CastleError("secrets/unreachable", { message, hint, cause, details });
  }
  return new CastleError("secrets/refused", {
    ...refusedError(place, task, code, words),
    cause,
    details: {
      status: code,
      url: place.url,
      project: place.project,
      environment: place.environment,
      ...(isLockout(words) ? { locked: true } : {}),
    },
  });
}

/** Infisical is unreachable or cannot answer now. */
export function unreachableError({ url }: InfisicalPlace, why: string, cause?: unknown): CastleError {
  return new CastleError("secrets/unreachable", {
    message: `Infisical at ${url} does not respond: ${why}`,
    hint: "when it is reachable again, run castle secrets sync",
    cause,
    details: { url },
  });
}

/** Unlike a rejection or a 500, this affects every entry. Each further call would cost seconds, or request an approval. */
export function isOutage({ code, details }: CastleError): boolean {
  if (details["locked"] === true || details["approval"] === true) return true;
  return code === "secrets/unreachable" && details["status"] !== 500;
}

/** @param name the first entry that failed @param unwritten all that were not stored */
export function unwrittenError(name: string, cause: CastleError, unwritten: readonly string[]): CastleError {
  const value = isOutage(cause) ? undefined : /^value-(.+)/.exec(name)?.[1];
  return new CastleError(cause.code, {
    message: `${name} was not stored: ${cause.message}`,
    hint: `${cause.hint}${value === undefined ? "" : `. To discard the queued value: castle secrets sync --drop ${value}`}`,
    cause,
    details: { ...cause.details, unwritten },
  });
}

/** castle checks the size itself, because Infisical answers a large request with 500. */
export function tooLargeError(): CastleError {
  return new CastleError("secrets/refused", {
    message: "Infisical accepts at most 1 MiB for each entry",
    hint: "let Flux apply large manifests",
    details: { status: 413 },
  });
}

export function unexpectedAnswerError({ url }: InfisicalPlace, problem: string): CastleError {
  return new CastleError("secrets/refused", {
    message: `Infisical at ${url} gave an unexpected answer: ${problem}`,
    hint: "check secrets.infisical.url in castle.yaml, and that the server has version v0.154 or later",
  });
}

/** A write that waits for an approval is not stored. */
export function approvalPendingError({ environment, path }: InfisicalPlace, name: string): CastleError {
  return new CastleError("secrets/refused", {
    message: `Infisical did not write ${path}/${name}: environment ${environment} requires approval for every change`,
    hint: `exempt machine identities or ${path} from the approval policy of ${environment}, then: castle secrets sync`,
    details: { approval: true },
  });
}

/** @param known the slugs that the project has; empty if they could not be listed */
export function unknownEnvironmentError(
  { url, project, environment }: InfisicalPlace,
  known: readonly string[],
  cause: unknown,
): CastleError {
  return new CastleError("secrets/refused", {
    message: `Infisical at ${url} has no environment ${environment} in project ${project}${known.length === 0 ? "" : `; it has ${known.join(", ")}`}`,
    hint: "correct secrets.infisical.environment in castle.yaml: use the slug from the project's settings",
    cause,
    details: { status: 404, url, project, environment, environments: known },
  });
}

/** The identity can write but not read, so castle could never retrieve the secrets that it stores. */
export function unreadableError(place: InfisicalPlace, name: string): CastleError {
  return new CastleError("secrets/refused", {
    message: `Infisical at ${place.url} has ${place.path}/${name}, but this machine identity can only write there, not read`,
    hint: grant(place, "Describe Secret and Read Value on Secrets"),
    details: { url: place.url, project: place.project, environment: place.environment },
  });
}

/** The session token expired or was revoked. Logging in again returns a new one. */
export function isTokenRejected(error: unknown): boolean {
  if (!(error instanceof CastleError) || error.code !== "secrets/refused") return false;
  const { status } = error.details;
  return status === 401 || (status === 403 && /token|signature/i.test(error.message));
}

function isLockout(words: string): boolean {
  return /temporarily locked/.test(words);
}

function refusedError(
  place: InfisicalPlace,
  task: InfisicalTask,
  code: number,
  words: string,
): { readonly message: string; readonly hint: string } {
  const { url, path } = place;
  const [, action = "", subject] = NOT_ALLOWED.exec(words) ?? [];
  if (isLockout(words)) {
    return {
      message: `Infisical at ${url} has temporarily locked this machine identity after logins with a wrong client secret: ${words}`,
      hint: "check INFISICAL_UNIVERSAL_AUTH_CLIENT_SECRET, then wait until the lockout is over (5 minutes by default) or clear it in the identity's Universal Auth settings",
    };
  }
  if (subject === "secret-folders") {
    const parent = path.slice(0, path.lastIndexOf("/"));
    return {
      message: `Infisical at ${url} does not let this machine identity create the folder ${path}: ${words}`,
      hint: `${grant({ ...place, path: parent }, "Create on Secret Folders")}; or create ${path} there yourself`,
    };
  }
  if (subject === "secrets") {
    const doing = task === "write" ? `write to ${path}` : `read ${path}`;
    return {
      message: `Infisical at ${url} does not let this machine identity ${doing}: ${words}`,
      hint: `${grant(place, `${RIGHTS[action] ?? action} on Secrets`)}; castle needs Describe Secret, Read Value, Create and Modify there`,
    };
  }
  const message = `Infisical at ${url} rejected the request (${code}): ${words}`;
  return { message, hint: adviseOnRejection(place, task, code, words) };
}

function adviseOnRejection(place: InfisicalPlace, task: InfisicalTask, code: number, words: string): string {
  const { url, project, environment } = place;
  if (/not a member of this project/.test(words))
    return `in Infisical, add the machine identity to project ${project}, or correct secrets.infisical.project in castle.yaml`;
  if (code === 404 && task === "login")
    return `correct secrets.infisical.url in castle.yaml: there is no Infisical server at ${url}`;
  if (code === 401)
    return "set INFISICAL_UNIVERSAL_AUTH_CLIENT_ID and INFISICAL_UNIVERSAL_AUTH_CLIENT_SECRET to those of a machine identity of this Infisical";
  if (code === 403) return grant(place, "Describe Secret, Read Value, Create and Modify on Secrets");
  if (code === 400 && /capitaliz|uppercase/i.test(words))
    return `in the settings of project ${project}, turn off the capitalization of secret names`;
  if (code === 404 || /project not found/i.test(words))
    return `correct secrets.infisical in castle.yaml: project ${project} must be an ID, and environment ${environment} a slug`;
  return "run the same command with CASTLE_DEBUG=1 for details";
}

function grant({ project, environment, path }: InfisicalPlace, rights: string): string {
  return `in Infisical, give the machine identity the role Member in project ${project}, or a custom role with ${rights} for ${path} in environment ${environment}`;
}
