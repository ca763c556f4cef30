import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import { parseAllDocuments } from "yaml";
import { z } from "zod";
import { applyObjects } from "../../../src/clients/kubernetes/apply.ts";
import type { DeliveryCluster } from "../../../src/features/publish/delivery/delivery.ts";
import { type ApiServer, openApiServer } from "../../fixtures/api-server.ts";
import { part } from "../../fixtures/parts.ts";
import { manifest, type World } from "./world.ts";

const FLUX = "flux-system";
export const SOURCE = `/apis/source.toolkit.fluxcd.io/v1/namespaces/${FLUX}/gitrepositories/${FLUX}`;
const SITES = `/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/${FLUX}/kustomizations/sites`;
const WEB = "/apis/apps/v1/namespaces/site-blog/deployments/web";
const REPLICA_SETS = "/apis/apps/v1/namespaces/site-blog/replicasets";

const objectShape = z.looseObject({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({ name: z.string() }),
});

const madeShape = z.object({ metadata: z.object({ uid: z.string(), generation: z.number() }) });

const namespace = (name: string) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } });

const gitRepository = {
  apiVersion: "source.toolkit.fluxcd.io/v1",
  kind: "GitRepository",
  metadata: { name: FLUX, namespace: FLUX },
  spec: { interval: "1m", url: "https://git.lan/k8s.git", ref: { branch: "main" } },
};

const kustomization = {
  apiVersion: "kustomize.toolkit.fluxcd.io/v1",
  kind: "Kustomization",
  metadata: { name: "sites", namespace: FLUX },
  spec: {
    interval: "1m",
    prune: true,
    path: "./clusters/fortress",
    sourceRef: { kind: "GitRepository", name: FLUX },
  },
};

/** A real API server with Flux' objects and no controllers: tests put the objects into the states that they need. */
export class ClusterWorld {
  readonly server: ApiServer;
  #revisions = 0;

  private constructor(server: ApiServer) {
    this.server = server;
  }

  static async open(options?: Parameters<typeof openApiServer>[0]): Promise<ClusterWorld> {
    const server = await openApiServer(options);
    await applyObjects(server.api, [...(await definitions()), namespace(FLUX), namespace("site-blog")]);
    await applyObjects(server.api, [gitRepository, kustomization]);
    return new ClusterWorld(server);
  }

  get cluster(): DeliveryCluster {
    return { api: this.server.api, source: { namespace: FLUX, name: FLUX } };
  }

  async patch(path: string, body: object): Promise<void> {
    const contentType = "application/merge-patch+json";
    await this.server.api.call({ method: "PATCH", path, body, contentType });
  }

  /**
   * What the controllers would have written by now.
   * @returns the release's own ReplicaSet, as its pods name their owner
   */
  async settle(world: World, status: { readonly conditions?: readonly object[] }): Promise<object> {
    const commit = (await world.remote.git("rev-parse", "main")).trim();
    const revision = `main@sha1:${commit}`;
    const artifact = {
      revision,
      digest: `sha256:${"0".repeat(64)}`,
      path: "x",
      url: "http://x/x",
      lastUpdateTime: "2026-01-01T00:00:00Z",
    };
    await this.patch(`${SOURCE}/status`, { status: { artifact } });
    await this.patch(`${SITES}/status`, {
      status: { lastAttemptedRevision: revision, lastAppliedRevision: revision },
    });
    const image = /image: (\S+)/.exec(await world.manifest())?.[1] ?? "";
    const deployments = parseAllDocuments(manifest(image)).map((one) => objectShape.parse(one.toJS()));
    await applyObjects(this.server.api, deployments, { force: true });
    const { uid, generation } = madeShape.parse((await this.server.api.call({ path: WEB })).body).metadata;
    const owner = { apiVersion: "apps/v1", kind: "Deployment", name: "web", uid };
    const own = await this.#replicaSet(owner, image, status);
    await this.patch(`${WEB}/status`, { status: { observedGeneration: generation, ...status } });
    return own;
  }

  async #replicaSet(owner: object, image: string, status: object): Promise<object> {
    this.#revisions += 1;
    const name = `web-${this.#revisions}`;
    const labels = { app: "web" };
    const { body } = await this.server.api.call({
      method: "POST",
      path: REPLICA_SETS,
      body: {
        apiVersion: "apps/v1",
        kind: "ReplicaSet",
        metadata: {
          name,
          labels,
          annotations: { "deployment.kubernetes.io/revision": String(this.#revisions) },
          ownerReferences: [owner],
        },
        spec: {
          selector: { matchLabels: labels },
          template: { metadata: { labels }, spec: { containers: [{ name: "web", image }] } },
        },
      },
    });
    await this.patch(`${REPLICA_SETS}/${name}/status`, { status: { replicas: 0, ...status } });
    return { apiVersion: "apps/v1", kind: "ReplicaSet", name, uid: madeShape.parse(body).metadata.uid };
  }

  close(): Promise<void> {
    return this.server.close();
  }
}

/** Until the work has made one commit in the manifests; its own end is the caller's to wait for. */
export async function untilCommitted(
  world: World,
  work: () => Promise<unknown>,
): Promise<Promise<unknown>[]> {
  const before = await world.remote.commits();
  const working = work();
  working.catch(() => {});
  await expect.poll(() => world.remote.commits(), { timeout: 60_000, interval: 10 }).toBe(before + 1);
  // In a list, because a promise that is returned is waited for.
  return [working];
}

async function definitions() {
  const root = await part("flux-manifests");
  const files = (await readdir(root, { recursive: true })).filter((name) => name.endsWith(".yaml"));
  const texts = await Promise.all(files.map((name) => readFile(join(root, name), "utf8")));
  return texts
    .flatMap((text) => parseAllDocuments(text).flatMap((one) => objectShape.safeParse(one.toJS()).data ?? []))
    .filter(({ kind }) => kind === "CustomResourceDefinition");
}
