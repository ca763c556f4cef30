import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import type { Exec } from "../../../../clients/kubernetes/pod-exec.ts";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { parseJson } from "../../../../support/json.ts";
import { quoteMessage } from "../../../../support/quote.ts";
import { locateBundle } from "../../../volumes/agent-bundle.ts";
import { type Bind, openInMover } from "../../../volumes/mover.ts";
import type { TemporaryPods } from "../claims/temporary-pods.ts";
import { failureShape, REPLY_SHAPES, type Reply, type RequestOptions, type RequestType } from "./protocol.ts";

/** What the watcher has copied is deleted with its working directory. */
const SCRIPT = `
folder=$(mktemp -d); cd "$folder"
trap 'rm -rf "$folder"' EXIT
trap 'exit 143' TERM
node --input-type=module -e "$PROGRAM"`;

const SHAPES: { readonly [Type in RequestType]: { parse(value: unknown): Reply<Type> } } = REPLY_SHAPES;

/** A command in a mover that answers each line of its input with one line. */
export class Dialog {
  readonly #exec: Exec;
  readonly #lines: AsyncIterator<string>;

  constructor(exec: Exec) {
    this.#exec = exec;
    this.#lines = createInterface({ input: exec.stdout })[Symbol.asyncIterator]();
  }

  send(line: string): void {
    this.#exec.stdin.write(`${line}\n`);
  }

  /** @throws CastleError volume/failed if the command has ended, and as `openInMover` */
  async read(): Promise<string> {
    const line = await this.#lines.next();
    if (line.done !== true) return line.value;
    const { exitCode, stderr } = await this.#exec.finished;
    throw new CastleError("volume/failed", { message: quoteMessage(stderr) || `exit code ${exitCode}` });
  }

  close(): void {
    this.#exec.close();
  }
}

/** The program on a node that notices what changes in a volume, and sets it aside. */
export class Watcher extends Dialog {
  static async open(pods: TemporaryPods, node: string, bind: Bind): Promise<Watcher> {
    const { api, signal } = pods;
    const via = { pod: await pods.provideWatcher(node), bind: { ...bind, isWritable: true } };
    const env = { PROGRAM: await readFile(locateBundle("watcher.js"), "utf8") };
    return new Watcher(await openInMover(api, { node, via, script: SCRIPT, env, signal }));
  }

  /** @throws CastleError volume/…, after which the watcher has ended */
  async request<Type extends RequestType>(type: Type, options: RequestOptions = {}): Promise<Reply<Type>> {
    this.send(JSON.stringify({ type, ...options }));
    const reply = parseJson(await this.read());
    const failure = failureShape.safeParse(reply).data;
    if (failure !== undefined)
      throw new CastleError("volume/failed", { message: quoteMessage(failure.error) });
    return SHAPES[type].parse(reply);
  }
}
