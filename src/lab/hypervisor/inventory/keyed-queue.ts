/** Serializes work per machine, in call order. Different machines run in parallel. */
export class KeyedQueue {
  readonly #last = new Map<number, Promise<unknown>>();

  async run<T>(key: number, work: () => Promise<T>): Promise<T> {
    const turn = (this.#last.get(key) ?? Promise.resolve()).then(work, work);
    const settled = turn.catch(() => undefined);
    this.#last.set(key, settled);
    try {
      return await turn;
    } finally {
      if (this.#last.get(key) === settled) this.#last.delete(key);
    }
  }

  /** Whether work for the machine is running or waiting. */
  has(key: number): boolean {
    return this.#last.has(key);
  }

  /** Resolves when all previously queued work has settled. */
  async drain(): Promise<void> {
    await Promise.all(this.#last.values());
  }
}
