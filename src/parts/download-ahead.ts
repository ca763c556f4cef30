import type { GoToolchain } from "./go-toolchain.ts";
import type { Part } from "./part.ts";

/**
 * How far downloads run ahead of the build, in CPU seconds. Limited because unpacking takes CPU time that the nodes'
 * parts need first.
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

  /** Stops the downloads and waits until none is writing to the caches. */
  stop(): Promise<void> {
    this.#stop.abort();
    return this.#queue;
  }

  async #download({ source }: Part): Promise<void> {
    const { signal } = this.#stop;
    // Prebuilt parts need no sources.
    if (signal.aborted || source.kind !== "go" || source.wheel !== undefined) return;
    await this.#go.download(source, signal).catch(() => undefined);
  }
}
