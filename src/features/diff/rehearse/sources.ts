import { formatObject } from "../owner.ts";
import { GitRepositories } from "../../../clients/flux/model.ts";
import { defineKind } from "../../../clients/kubernetes/model/kind.ts";
import { type Api, find } from "../../../clients/kubernetes/model/read.ts";
import { patchObject } from "../../../clients/kubernetes/model/write.ts";
import { sha256 } from "../../../support/sha256.ts";
import type { SourceReference } from "./owners.ts";
import type { TwinServers } from "./servers.ts";

/**
 * Stands in for source-controller, which reaches no server from a twin. It writes an artifact into a source's status,
 * so the source's kind, address and credentials do not matter.
 */
export class TwinSources {
  readonly #api: Api;
  readonly #serve: TwinServers["serve"];
  /** By source: the first archive's digest, and its revision. */
  readonly #first = new Map<string, { digest: string; revision: string }>();
  /** By a source's UID: its generation and digest. */
  readonly #published = new Map<string, string>();

  constructor(api: Api, serve: TwinServers["serve"]) {
    this.#api = api;
    this.#serve = serve;
  }

  /** Does nothing while the source does not exist. */
  async publish(source: SourceReference, archive: Buffer, signal: AbortSignal): Promise<void> {
    const key = { ...source, signal };
    for (const version of ["v1", "v1beta2"]) {
      const kind = {
        ...defineKind(`source.toolkit.fluxcd.io/${version}`, source.kind, {}),
        shape: GitRepositories.shape,
      };
      const found = await find(this.#api, kind, key);
      if (found === undefined) continue;
      const { uid, generation: observedGeneration } = found.metadata;
      const digest = `sha256:${sha256(archive)}`;
      if (this.#published.get(uid) === `${observedGeneration} ${digest}`) return;
      const stored =
        found.status.observedGeneration === observedGeneration ? found.status.artifact?.revision : undefined;
      const revision = this.#chooseRevision(formatObject(source), digest, stored);
      const now = new Date().toISOString().replace(/\.\d+/, "");
      const artifact = {
        url: this.#serve(archive),
        path: digest,
        digest,
        revision,
        size: archive.length,
        lastUpdateTime: now,
      };
      const ready = {
        type: "Ready",
        status: "True",
        reason: "Succeeded",
        message: "",
        observedGeneration,
        lastTransitionTime: now,
      };
      await patchObject(this.#api, kind, key, {
        status: { observedGeneration, artifact, conditions: [ready] },
      });
      this.#published.set(uid, `${observedGeneration} ${digest}`);
      return;
    }
  }

  /** An OCI digest is a part of the release's version, so another one would upgrade a release that has not changed. */
  #chooseRevision(source: string, digest: string, stored = ""): string {
    const first = this.#first.get(source) ?? { digest, revision: /sha256:\w+$/.exec(stored)?.[0] ?? digest };
    this.#first.set(source, first);
    return first.digest === digest ? first.revision : digest;
  }
}
