/* What `castle init` asks on a terminal. */
import { splitKeys } from "../../clients/secrets/former-keys.ts";
import { type HostContext, resolvePaths } from "../../cluster/context/context.ts";
import { loadUserIdentity } from "../../cluster/secrets/secret-store.ts";
import { checkReceiverUrl } from "../../spec/alerts.ts";
import { JOB_RECEIVERS, type JobReceiverName } from "../../spec/receivers.ts";
import { type BackupChoices, isRemote } from "../../spec/template.ts";
import type { Secret } from "../../support/secret.ts";
import { checkPlace } from "./choices.ts";
import type { Prompt } from "./prompt.ts";

export interface Answers extends BackupChoices {
  /** Of the receiver. */
  readonly url?: Secret | undefined;
  /** Absent if the owner was not asked. */
  readonly isIdentitySaved?: boolean;
}

/** Asks for what the flags leave open. It creates the user's identity if there is none. */
export async function askQuestions(
  context: HostContext,
  prompt: Prompt,
  given: BackupChoices,
): Promise<Answers> {
  const place = given.place ?? (await askPlace(prompt));
  const receiver = given.receiver ?? (isRemote(place) ? await askReceiver(prompt) : undefined);
  const url = receiver && (await askUrl(prompt, receiver));
  return { place, receiver, url, isIdentitySaved: await askForIdentity(context, prompt) };
}

async function askPlace({ say, ask }: Prompt): Promise<string | undefined> {
  say(`Where should backups go?
  sftp://USER@HOST/PATH   a NAS; the cluster backs itself up every night
  s3://BUCKET/PREFIX      a bucket; the cluster backs itself up every night
  FOLDER                  on this computer; only when you run castle backup`);
  for (;;) {
    const place = await ask("Location [your data folder]: ");
    if (place === "") return undefined;
    const problem = checkPlace(place);
    if (problem === undefined) return place;
    say(problem);
  }
}

async function askReceiver({ say, ask }: Prompt): Promise<JobReceiverName | undefined> {
  say("\nHow should the cluster tell you that a backup has failed?");
  for (;;) {
    const answer = (await ask(`${JOB_RECEIVERS.join(", ")}, or none: `)).toLowerCase();
    const receiver = JOB_RECEIVERS.find((name) => name === answer);
    if (receiver !== undefined || answer === "none") return receiver;
  }
}

async function askUrl({ say, askHidden }: Prompt, receiver: JobReceiverName): Promise<Secret | undefined> {
  for (;;) {
    const url = await askHidden(`URL for ${receiver} (hidden; Enter to set it later): `);
    if (url.reveal() === "") return undefined;
    const expected = checkReceiverUrl(receiver, url.reveal());
    if (expected === undefined) return url;
    say(`That is not ${expected}.`);
  }
}

/** @returns false if the owner has skipped it */
async function askForIdentity(context: HostContext, { say, askHidden }: Prompt): Promise<boolean> {
  // The text below replaces the warning about a new identity.
  const identity = await loadUserIdentity({ ...context, report: () => {} });
  // A new cluster is encrypted for the first key.
  const [key = identity] = splitKeys(identity);
  say(`
Only your age identity decrypts the secrets and backups. It is in
  ${locateIdentity(context)}
Save it away from this computer and the backups, for example in a password manager.
Then paste it from there, to check your copy.`);
  for (;;) {
    const pasted = (await askHidden('Identity (hidden), or "skip": ')).reveal();
    if (pasted.toLowerCase() === "skip") return false;
    const keys: readonly string[] = pasted.match(/AGE-SECRET-KEY-\w*/g) ?? [];
    if (keys.includes(key.reveal())) return true;
    say(
      keys.length > 0
        ? "That is another identity, or only a part of this one."
        : "Expected the line that starts with AGE-SECRET-KEY-.",
    );
  }
}

/** The variable is never quoted, because it may be the key itself. */
export function locateIdentity(context: HostContext): string {
  return context.env["CASTLE_AGE_IDENTITY"] === undefined
    ? resolvePaths(context).identity
    : "CASTLE_AGE_IDENTITY";
}
