import { type Server, type Socket, createServer } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import type { Report } from "../../support/journal/step.ts";
import { createLimiter } from "../../support/limiter.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { dialLan } from "./dial.ts";
import { connectFirst } from "../../support/connect-first.ts";
import { listenOnLoopback } from "./loopback.ts";
import { splice } from "./splice.ts";
import { tryReadJson } from "../../support/json.ts";

export interface Target {
  readonly address: string;
  readonly port: number;
}

/** A port on the machine's loopback that leads into the LAN. */
export interface Forward {
  readonly name: string;
  readonly host: "127.0.0.1";
  readonly port: number;
  /** Tried in this order; the first that accepts gets the connection. */
  readonly targets: readonly Target[];
}

export interface ForwardsOptions {
  /** The agent's unix socket. */
  readonly socket: string;
  /** File in the lab's state that keeps ports and targets. */
  readonly file: string;
  readonly report?: Report | undefined;
  /** Milliseconds that a target has before the next one is tried as well; 250 by default. */
  readonly attemptDelay?: number;
}

const fileShape = z.record(
  z.string(),
  z.object({
    port: z.int().min(1).max(65_535),
    targets: z.array(z.object({ address: z.string(), port: z.int() })),
  }),
);

interface OpenForward {
  readonly server: Server;
  readonly port: number;
  targets: readonly Target[];
}

/** All forwards of a lab. A forward keeps its port over restarts of the daemon, so that a kubeconfig keeps working. */
export class Forwards {
  readonly #options: ForwardsOptions;
  readonly #open = new Map<string, OpenForward>();
  readonly #connections = new Set<Socket>();
  /** Serializes changes, so that the file matches the open listeners. */
  readonly #enqueue = createLimiter(1);

  private constructor(options: ForwardsOptions) {
    this.#options = options;
  }

  /** Reopens the forwards in the lab's state. A port that another program has taken is replaced, with a warning. */
  static async open(options: ForwardsOptions): Promise<Forwards> {
    const forwards = new Forwards(options);
    // An invalid file counts as empty, so ports may change, but the lab still starts.
    const saved = fileShape.safeParse(await tryReadJson(options.file));
    for (const [name, { port, targets }] of Object.entries(saved.data ?? {})) {
      await forwards.#listen(name, targets, port);
    }
    return forwards;
  }

  /**
   * Opens a forward, or points the one of that name at other targets; its port stays.
   * @throws Error of the operating system if no port can be opened
   */
  async forward(name: string, targets: readonly Target[]): Promise<Forward> {
    return this.#enqueue(async () => {
      const open = this.#open.get(name);
      if (isDeepStrictEqual(open?.targets, targets)) return this.#describe(name);
      if (open === undefined) await this.#listen(name, targets);
      else open.targets = targets;
      await this.#save();
      return this.#describe(name);
    });
  }

  list(): Forward[] {
    return [...this.#open.keys()].toSorted().map((name) => this.#describe(name));
  }

  /** Closes the listeners; the ports stay reserved in the lab's state. */
  async close(): Promise<void> {
    await this.#enqueue(async () => {
      const closed = [...this.#open.values()].map(
        ({ server }) => new Promise<void>((resolve) => server.close(() => resolve())),
      );
      for (const connection of this.#connections) connection.destroy();
      this.#open.clear();
      await Promise.all(closed);
    });
  }

  #describe(name: string): Forward {
    const open = this.#open.get(name);
    if (open === undefined) throw new Error(`there is no port forward named ${name}`);
    return { name, host: "127.0.0.1", port: open.port, targets: open.targets };
  }

  async #listen(name: string, targets: readonly Target[], wanted = 0): Promise<void> {
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true }, (client) => {
      void this.#serve(name, client);
    });
    const port = await listenOnLoopback(server, wanted).catch(async (error: unknown) => {
      if (wanted === 0 || !isTaken(error)) throw error;
      const other = await listenOnLoopback(server, 0);
      this.#options.report?.({
        type: "warning",
        message: `port ${wanted} of the forward ${name} is in use by another program; using ${other} instead`,
        hint: "castle kubeconfig and castle talosconfig write the new port",
      });
      return other;
    });
    this.#open.set(name, { server, port, targets });
    if (wanted !== 0 && port !== wanted) await this.#save();
  }

  async #serve(name: string, client: Socket): Promise<void> {
    this.#connections.add(client);
    const gone = new AbortController();
    client.on("error", () => client.destroy());
    client.on("close", () => {
      this.#connections.delete(client);
      gone.abort();
    });
    const targets = this.#open.get(name)?.targets ?? [];
    try {
      const machine = await connectFirst(
        targets,
        ({ address, port }, signal) => dialLan(this.#options.socket, address, port, { signal }),
        { attemptDelay: this.#options.attemptDelay ?? 250, signal: gone.signal },
      );
      splice(client, machine);
    } catch {
      // The client sees a reset, as it would from a machine that is not there.
      client.resetAndDestroy();
    }
  }

  async #save(): Promise<void> {
    const entries = [...this.#open].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const content = Object.fromEntries(entries.map(([name, { port, targets }]) => [name, { port, targets }]));
    await writeFileAtomic(this.#options.file, `${JSON.stringify(content, undefined, 2)}\n`);
  }
}

function isTaken(error: unknown): boolean {
  return (
    error instanceof Error && "code" in error && (error.code === "EADDRINUSE" || error.code === "EACCES")
  );
}
