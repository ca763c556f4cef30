import { once } from "node:events";
import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import type { Prompt } from "../features/init/prompt.ts";
import { CastleError } from "../support/errors/castle-error.ts";
import { Secret } from "../support/secret.ts";
import type { Context } from "./context.ts";

/** The rest of a paste arrives within this time. Otherwise the shell would read it, and save it in its history. */
const PASTE_WAIT_MS = 200;

/** Holds a dialogue on the terminal, which echoes only the answers to `ask`. @throws CastleError command/interrupted */
export async function withPrompt<T>(context: Context, work: (prompt: Prompt) => Promise<T>): Promise<T> {
  const { pauseProgress, ...plain } = context;
  if (pauseProgress !== undefined) return pauseProgress(() => withPrompt(plain, work));
  const { stdin, stderr } = context.process;
  let isEchoing = false;
  const output = new Writable({
    write: (text: Buffer, _encoding, done) => {
      if (isEchoing) stderr.write(text.toString());
      done();
    },
  });
  const terminal = createInterface({
    input: stdin,
    output: Object.assign(output, { columns: stderr.columns }),
    terminal: true,
    historySize: 0,
    signal: context.signal,
  });
  const closed = once(terminal, "close").then(() => undefined);
  // The lines of a paste are one answer, so that none of them answers the next question.
  const readAnswer = async () => {
    const lines: string[] = [];
    const add = (line: string) => {
      isEchoing = false;
      lines.push(line);
    };
    terminal.on("line", add);
    if ((await Promise.race([once(terminal, "line"), closed])) === undefined) {
      stderr.write("\n");
      throw new CastleError("command/interrupted", {
        message: "Interrupted; no configuration was written",
        hint: "run the same command again; with --yes, it asks no questions",
      });
    }
    await delay(PASTE_WAIT_MS);
    // A paste may end without a newline.
    if (terminal.line !== "") terminal.write("\n");
    terminal.off("line", add);
    return lines.join("\n").trim();
  };
  const ask = (question: string) => {
    isEchoing = true;
    terminal.setPrompt(question);
    terminal.prompt();
    return readAnswer();
  };
  const askHidden = async (question: string) => {
    stderr.write(question);
    const answer = await readAnswer();
    stderr.write("\n");
    return new Secret(answer);
  };
  try {
    return await work({ say: (text) => void stderr.write(`${text}\n`), ask, askHidden });
  } finally {
    terminal.close();
  }
}
