import { CastleError } from "../../support/errors/castle-error.ts";
import type { Castle } from "../../spec/castle.ts";
import { Chronicle } from "./chronicle.ts";
import { composeDashboard } from "./compose.ts";
import type { History } from "./history.ts";
import type { Source } from "./observe.ts";
import { withOwnSignal } from "./own-signal.ts";
import { type Failure, NO_READINGS, type Picture, type Reading, type Readings } from "./readings.ts";
import { Schedule } from "./schedule.ts";
import { findRunning } from "./runs.ts";
import type { DashboardDocument } from "./documents.ts";

/** The dashboard's data sources. Each may fail at any time. */
export type DashboardSources = {
  readonly [Key in Source]: (signal: AbortSignal) => Promise<NonNullable<Readings[Key]["value"]>>;
};

/** The sources that the verdict needs. */
const FIRST: readonly Source[] = ["spec", "machines", "runs", "status"];
/** These wait for the first status, so that they do not compete with it for CPU. */
const LATER: readonly Source[] = ["pages", "apps", "metrics", "health", "boots"];
/** How long readings remain valid after polling stops. */
const KEPT_MS = 30_000;

interface WatcherOptions {
  readonly sources: DashboardSources;
  readonly history: History;
  readonly now: () => Date;
  /** The spec's path, unless it is the default. */
  readonly file?: string;
}

/** Polls a cluster while there are listeners. */
export class DashboardWatcher {
  readonly #options: WatcherOptions;
  readonly #listeners = new Set<(document: DashboardDocument) => void>();
  readonly #first: Castle;
  #readings: Readings = NO_READINGS;
  readonly #chronicle: Chronicle;
  /** The queries in progress. */
  readonly #looks = new Map<Source, { readonly reading: Promise<void>; readonly signal: AbortSignal }>();
  readonly #schedule = new Schedule();
  #watching: AbortController | undefined;

  constructor(castle: Castle, options: WatcherOptions) {
    this.#first = castle;
    this.#options = options;
    this.#chronicle = new Chronicle(options.history, options.now);
  }

  /** The cluster's name. */
  get name(): string {
    return this.#castle.name;
  }

  get #castle(): Castle {
    return this.#readings.spec.value ?? this.#first;
  }

  get document(): DashboardDocument {
    const { now, file } = this.#options;
    const { events, charts } = this.#chronicle;
    const document = composeDashboard(this.#castle, this.#readings, { events, charts, now: now() });
    return file === undefined ? document : { ...document, file };
  }

  /** The picture of a site's page. */
  picture(site: string): Picture | undefined {
    return this.#readings.pages.value?.get(site)?.picture;
  }

  /** Calls the listener for every new reading. @returns an unsubscribe function; polling stops with the last listener */
  watch(listener: (document: DashboardDocument) => void): () => void {
    this.#listeners.add(listener);
    if (this.#watching === undefined) this.#start();
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#watching?.abort();
      this.#watching = undefined;
    };
  }

  /** Preloads the sources that the verdict needs, for a page that is about to open. */
  async prepare(signal: AbortSignal): Promise<void> {
    void this.#options.history.load();
    await Promise.all(FIRST.map((source) => this.#look(source, signal)));
  }

  /** Queries all sources once. */
  async look(signal: AbortSignal): Promise<DashboardDocument> {
    await this.prepare(signal);
    await Promise.all(LATER.map((source) => this.#look(source, signal)));
    return this.document;
  }

  #start(): void {
    // Discard old readings, which would be mistaken for current ones.
    if (this.#looks.size === 0 && performance.now() - this.#schedule.latest > KEPT_MS) {
      this.#readings = NO_READINGS;
      this.#schedule.clear();
    }
    void this.#options.history.load();
    const watching = new AbortController();
    this.#watching = watching;
    void this.#followAll(watching.signal);
  }

  async #followAll(signal: AbortSignal): Promise<void> {
    const isDue = this.#schedule.timeToNext("status", this.#readings, performance.now()) === 0;
    const status = isDue ? this.#look("status", signal) : undefined;
    for (const source of FIRST) void this.#follow(source, signal);
    await status;
    for (const source of LATER) void this.#follow(source, signal);
  }

  /** Reuses a query in progress, unless it was aborted. */
  #look(source: Source, signal: AbortSignal): Promise<void> {
    const present = this.#looks.get(source);
    if (present?.signal.aborted === false) return present.reading;
    const begun = performance.now();
    const reading = this.#read(source, signal).finally(() => {
      if (this.#looks.get(source)?.reading === reading) this.#looks.delete(source);
      if (!signal.aborted) this.#schedule.noteLook(source, { begun, ended: performance.now() });
    });
    this.#looks.set(source, { reading, signal });
    return reading;
  }

  async #follow(source: Source, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#schedule.wait(source, () => this.#readings, signal);
      if (signal.aborted) return;
      const { value, failed } = this.#readings[source];
      await this.#look(source, signal);
      const { [source]: after } = this.#readings;
      // Most polls of the journal find nothing new.
      if (!signal.aborted && (after.value !== value || after.failed !== failed)) this.#tell();
    }
  }

  async #read(source: Source, signal: AbortSignal): Promise<void> {
    const reading: Reading<unknown> = this.#readings[source];
    const begun = this.#options.now();
    try {
      const value = await withOwnSignal<unknown>(signal, (own) => this.#options.sources[source](own.signal));
      this.#take(source, { ...this.#readings, [source]: { value, begun } });
    } catch (error) {
      if (signal.aborted) return;
      const failed = describeFailure(error, reading.failed?.since ?? begun);
      this.#readings = { ...this.#readings, [source]: { ...reading, failed } };
    }
  }

  #take(source: Source, readings: Readings): void {
    const { history, now } = this.#options;
    const before = this.#readings;
    this.#readings = { ...readings, powerSince: findPowerSince(before, readings, now()) };
    if (hasChanged(before, readings)) {
      const status = { ...readings.status, isOutdated: source !== "status" };
      this.#readings = { ...this.#readings, status, health: { ...readings.health, isOutdated: true } };
      this.#schedule.noteChange(source, performance.now());
    }
    const isNew = this.#chronicle.add(source, this.#readings, before);
    if (isNew && this.#watching !== undefined) void history.save();
  }

  #tell(): void {
    const { document } = this;
    for (const listener of this.#listeners) listener(document);
  }
}

function describeFailure(error: unknown, since: Date): Failure {
  if (!(error instanceof CastleError)) return { reason: String(error), since };
  const { message: reason, hint: fix, code } = error;
  return { reason, since, fix, ...(code === "lifecycle/not-raised" && { isNotCreated: true }) };
}

/** Whether earlier readings are outdated because a machine's power or the cluster's health changed, or a run ended. */
function hasChanged(before: Readings, after: Readings): boolean {
  const powers = before.machines.value;
  for (const [name, { power }] of after.machines.value ?? []) {
    const was = powers?.get(name)?.power;
    if (was !== undefined && was !== power) return true;
  }
  const wasRunning = findRunning(before.runs.value) !== undefined;
  if (wasRunning && findRunning(after.runs.value) === undefined) return true;
  const wasHealthy = before.status.value?.healthy;
  return wasHealthy !== undefined && wasHealthy !== after.status.value?.healthy;
}

/** When each machine was seen to go on or off. */
function findPowerSince(before: Readings, after: Readings, now: Date): Readings["powerSince"] {
  const since = new Map<string, Date>();
  for (const [name, { power }] of after.machines.value ?? []) {
    const was = before.machines.value?.get(name)?.power;
    // On the first reading, it is unknown how long the machine has been in this state.
    if (was === undefined) continue;
    const known = (was === "running") === (power === "running") ? before.powerSince.get(name) : now;
    if (known !== undefined) since.set(name, known);
  }
  return since;
}
