import type { GoToolchain } from "./go-toolchain.ts";
import type { Part } from "./part.ts";

/**
 * Processor seconds of compiling that downloads are ahead by. Not all at once: unpacking takes processor time, which the
 * parts of the nodes need first.
 */
const LEAD_SECONDS = 120;

/**
 * Downloads the sources of the next parts while one is compiled, so that no compiler waits for the network. A download
 * that fails is left to the part's own build, which names the cause.
 */
export class DownloadAhead {
  readonly #go: Pick<GoToolchain, "download">;
  readonly #stop = new AbortController();
  readonly #queued = new Set<Part>();
  #queue = Promise.resolve();

  constructor(go: Pick<GoToolchain, "download">) {
    this.#go = go;
  }

  /** @param next the parts after the one that begins now, in the order of the build */
  advance(next: readonly Part[]): void {
    let lead = 0;
    for (const part of next) {
      if (lead > LEAD_SECONDS) return;
      lead += part.seconds;
      if (this.#queued.has(part)) continue;
      this.#queued.add(part);
      this.#queue = this.#queue.then(() => this.#download(part));
    }
  }

  /** Ends the downloads for good, and waits until none writes to the caches any more. */
  stop(): Promise<void> {
    this.#stop.abort();
    return this.#queue;
  }

  async #download({ source }: Part): Promise<void> {
    const { signal } = this.#stop;
    // What is to be had compiled needs no sources.
    if (signal.aborted || source.kind !== "go" || source.wheel !== undefined) return;
    await this.#go.download(source, signal).catch(() => undefined);
  }
}
