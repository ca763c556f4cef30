import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import { tryReadJson } from "../../support/json.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { type Fact, historyShape } from "../../formats/home/dashboard-history.ts";
import { findNewFacts, mergeFacts } from "./facts.ts";
import { isRecent, minuteOf, type Samples } from "./samples.ts";

/**
 * The last day's observations of a cluster, stored in a file. The file may be missing, corrupt or deleted at any time.
 * Several dashboards may share it: each merges its own data with the file's.
 */
export class History {
  readonly #file: string;
  readonly #now: () => Date;
  #facts: readonly Fact[] = [];
  readonly #samples = new Map<number, Record<string, number>>();
  /** The number of values in each mean of the current minute. */
  #counts = new Map<string, number>();
  #saving: Promise<void> = Promise.resolve();

  constructor(file: string, now: () => Date) {
    this.#file = file;
    this.#now = now;
  }

  get facts(): readonly Fact[] {
    return this.#facts;
  }

  get samples(): Samples {
    return this.#samples;
  }

  /** Loads the history recorded earlier or by other dashboards. */
  async load(): Promise<void> {
    const { data } = historyShape.safeParse(await tryReadJson(this.#file));
    if (data === undefined) return;
    this.#facts = mergeFacts(data.facts, this.#facts, this.#now());
    for (const [index, minute] of data.minutes.entries()) {
      if (this.#samples.has(minute) || !isRecent(minute, this.#now())) continue;
      const values = Object.entries(data.lines).flatMap(([line, { [index]: value }]) =>
        typeof value === "number" ? [[line, value] as const] : [],
      );
      this.#samples.set(minute, Object.fromEntries(values));
    }
  }

  /** @returns whether any fact was new */
  note(seen: readonly Fact[]): boolean {
    const fresh = findNewFacts(this.#facts, seen);
    if (fresh.length > 0) this.#facts = mergeFacts(this.#facts, fresh, this.#now());
    return fresh.length > 0;
  }

  /** Adds values to the means of the present minute. @returns whether it is a new minute */
  measure(values: Readonly<Record<string, number>>): boolean {
    const now = this.#now();
    const present = this.#samples.get(minuteOf(now));
    if (present === undefined) {
      this.#counts = new Map();
      for (const minute of this.#samples.keys()) if (!isRecent(minute, now)) this.#samples.delete(minute);
    }
    const means = { ...present };
    for (const [line, value] of Object.entries(values)) {
      const count = this.#counts.get(line) ?? 0;
      means[line] = ((means[line] ?? 0) * count + value) / (count + 1);
      this.#counts.set(line, count + 1);
    }
    this.#samples.set(minuteOf(now), means);
    return present === undefined;
  }

  /** Best effort: ignores errors, and writes nothing if the cluster has no folder yet. */
  save(): Promise<void> {
    this.#saving = this.#saving.then(() => this.#write());
    return this.#saving;
  }

  async #write(): Promise<void> {
    const folder = await stat(dirname(this.#file)).catch(() => undefined);
    if (folder === undefined) return;
    await this.load();
    await writeFileAtomic(this.#file, this.#format()).catch(() => undefined);
  }

  #format(): string {
    const rows = [...this.#samples].toSorted(([one], [other]) => one - other);
    const names = new Set(rows.flatMap(([, values]) => Object.keys(values)));
    const lines = Object.fromEntries(
      [...names].map((name) => [
        name,
        rows.map(([, { [name]: value }]) => (value === undefined ? null : Number(value.toPrecision(3)))),
      ]),
    );
    return JSON.stringify({ facts: this.#facts, minutes: rows.map(([minute]) => minute), lines });
  }
}
