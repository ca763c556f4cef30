import { spawn } from "node:child_process";
import { setMaxListeners } from "node:events";
import { connect, Server } from "node:net";
import { join } from "node:path";
import { execPath } from "node:process";
import { addAbortSignal } from "node:stream";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Report } from "../../support/journal/step.ts";
import { createLimiter } from "../../support/limiter.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { lanNamespace, NETNS_FOLDER } from "../namespaces.ts";
import { splice } from "./splice.ts";
import { tryReadJson } from "../../support/json.ts";

interface RelayOptions {
  readonly lab: string;
  readonly gateway: string;
  readonly state: string;
  readonly report?: Report;
}

const targetShape = z.object({ host: z.string(), port: z.int() });
type Target = z.infer<typeof targetShape>;

/** The ports of the LAN's own services, some of which start later. A relay for one of them is shifted. */
const RESERVED_PORTS: ReadonlySet<number> = new Set([53, 3000, 3080, 4999, 5000, 5353, 14_000, 15_000]);
const PORT_SHIFT = 10_000;

/** A socket stays in the network namespace that it was opened in, so this process can hand it over and end. */
const LISTEN = `const [host, port] = process.argv.slice(1);
const server = require("node:net").createServer();
server.on("error", (error) => process.send(error.message));
server.listen({ host, port }, () => process.send("", server));
process.on("disconnect", () => process.exit());`;

/** Ports of the gateway that lead to servers on the host. They come back with every daemon. */
export class Relays {
  readonly #options: RelayOptions;
  readonly #signal: AbortSignal;
  readonly #file: string;
  /** By the gateway's port. */
  readonly #targets = new Map<number, Target>();
  readonly #enqueue = createLimiter(1);

  /** @param signal closes all relays */
  constructor(options: RelayOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    this.#file = join(options.state, "relays.json");
    setMaxListeners(0, signal);
  }

  async resume(): Promise<void> {
    for (const target of z.array(targetShape).safeParse(await tryReadJson(this.#file)).data ?? []) {
      await this.#listen(target).catch(({ message }: Error) =>
        this.#options.report?.({ type: "warning", message }),
      );
    }
  }

  /** @returns ADDRESS:PORT on the LAN, the same in every lab of this network @throws CastleError lan/service-failed */
  open(target: Target): Promise<string> {
    return this.#enqueue(async () => {
      const port = await this.#listen(target);
      await writeFileAtomic(this.#file, JSON.stringify([...this.#targets.values()]));
      return `${this.#options.gateway}:${port}`;
    });
  }

  async #listen(target: Target): Promise<number> {
    let { port } = target;
    while (RESERVED_PORTS.has(port)) port += PORT_SHIFT;
    if (!this.#targets.has(port)) {
      const server = await listenOnLan(this.#options, port);
      if (this.#signal.aborted) server.close();
      this.#signal.addEventListener("abort", () => server.close());
      server.on("connection", (client) => {
        client.allowHalfOpen = true;
        // A machine that loses its power does not close its connections.
        client.setNoDelay().setKeepAlive(true, 60_000);
        const upstream = connect({
          ...(this.#targets.get(port) ?? target),
          allowHalfOpen: true,
          noDelay: true,
        });
        splice(addAbortSignal(this.#signal, client), addAbortSignal(this.#signal, upstream));
      });
    }
    this.#targets.set(port, target);
    return port;
  }
}

function listenOnLan({ lab, gateway }: RelayOptions, port: number): Promise<Server> {
  const namespace = `--net=${join(NETNS_FOLDER, lanNamespace(lab))}`;
  const child = spawn("nsenter", [namespace, "--", execPath, "-e", LISTEN, gateway, String(port)], {
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  return new Promise((resolve, reject) => {
    let result: Server | string = "see the daemon's log";
    child.on("error", reject).on("message", (reason: string, handle) => {
      result = handle instanceof Server ? handle : reason;
      child.kill();
    });
    // Until it has ended, the child would accept connections too.
    child.on("exit", () => {
      if (result instanceof Server) return resolve(result);
      const message = `Lab ${lab} cannot listen on ${gateway}:${port}: ${result}`;
      return reject(
        new CastleError("lan/service-failed", { message, hint: "run the server on another port" }),
      );
    });
  });
}
