import { formatClaim } from "../../../../manifests/platform/storage/layout.ts";
import { isFailure } from "../../../../support/errors/failure.ts";
import type { TemporaryPods } from "../claims/temporary-pods.ts";
import type { LiveVolume } from "./live-volume.ts";
import type { Reply, RequestOptions, RequestType } from "./protocol.ts";
import { Watcher } from "./watcher.ts";

/** A volume on its way to a snapshot of one moment. A failure of its watcher only ends that way, and throws nothing. */
export class WatchedClaim {
  readonly volume: LiveVolume;
  /** NAMESPACE/CLAIM */
  readonly name: string;
  /** Why its snapshot is not of one moment. */
  reason: string | undefined;
  /** No watcher has started for it. */
  lacksWatcher = false;
  /** The longest pause of its pods. */
  pausedMs: number | undefined;
  /** The last answer to `compare`. */
  comparison: Reply<"compare"> | undefined;
  readonly #pods: TemporaryPods;
  #watcher: Watcher | undefined;

  constructor(pods: TemporaryPods, volume: LiveVolume) {
    this.#pods = pods;
    this.volume = volume;
    this.name = formatClaim(volume.claim);
  }

  get isWatched(): boolean {
    return this.reason === undefined;
  }

  /** From now on, each write counts as a change. Undefined if it has been given up. */
  async begin(): Promise<Reply<"begin"> | undefined> {
    const { node, binds, excluded, nested, isShare } = this.volume;
    if (this.#watcher !== undefined) return this.request("begin", { excluded, nested, isShare });
    let failure = "";
    for (const bind of binds) {
      try {
        const watcher = (this.#watcher = await Watcher.open(this.#pods, node, bind));
        return await this.volume.whileResponding(() =>
          watcher.request("begin", { excluded, nested, isShare }),
        );
      } catch (error) {
        this.close();
        if (!isFailure(error)) throw error;
        failure = error.message;
      }
    }
    this.lacksWatcher = true;
    this.giveUp(`castle could not watch it: ${failure}`);
    return undefined;
  }

  async compare(): Promise<void> {
    this.comparison = await this.request("compare");
  }

  /** Undefined if it has been given up. */
  async request<Type extends RequestType>(
    type: Type,
    options?: RequestOptions,
  ): Promise<Reply<Type> | undefined> {
    const watcher = this.#watcher;
    if (watcher === undefined || !this.isWatched) return undefined;
    try {
      return await this.volume.whileResponding(() => watcher.request(type, options));
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.giveUp(
        error.code === "volume/failed" ? error.message : `castle could not watch it: ${error.message}`,
      );
      return undefined;
    }
  }

  /** The first reason stays. */
  giveUp(reason: string): void {
    this.reason ??= reason;
    this.close();
  }

  /** Frees what was set aside. */
  close(): void {
    this.#watcher?.close();
  }
}
