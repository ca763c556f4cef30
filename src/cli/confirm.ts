import { once } from "node:events";
import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { CastleError } from "../support/errors/castle-error.ts";
import type { Context, Output } from "./context.ts";

/**
 * Asks before something is destroyed. Without a terminal, --yes is required.
 * @throws CastleError lifecycle/needs-yes
 */
export async function confirm(context: Context, yes: boolean, what: string): Promise<void> {
  if (yes || (await askYesNo(context, `This will ${what}. Continue?`))) return;
  throw new CastleError("lifecycle/needs-yes", {
    message: `This would ${what}; nothing was changed`,
    hint: "run the same command with --yes",
  });
}

export function canAsk({ interactive, process }: Context): boolean {
  return interactive && process.stdin.isTTY === true;
}

/** Asks a question on the terminal; without a terminal, the answer is no. */
export async function askYesNo(context: Context, question: string): Promise<boolean> {
  const { stdin, stderr } = context.process;
  if (!canAsk(context)) return false;
  const { pauseProgress, ...plain } = context;
  if (pauseProgress !== undefined) return pauseProgress(() => askYesNo(plain, question));
  const prompt = createInterface({ input: stdin, output: toWritable(stderr) });
  try {
    // After Ctrl-D or in a closed terminal, the question never gets a reply.
    const ended = once(prompt, "close")
      .catch(() => undefined)
      .then(() => "");
    const reply = await Promise.race([
      prompt.question(`${question} [y/N] `, { signal: context.signal }),
      ended,
    ]);
    return /^y(es)?$/i.test(reply.trim());
  } finally {
    prompt.close();
  }
}

function toWritable(output: Output): Writable {
  return new Writable({
    write: (text: Buffer, _encoding, done) => {
      output.write(text.toString());
      done();
    },
  });
}
