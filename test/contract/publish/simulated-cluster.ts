import type { DeliveryCluster } from "../../../src/features/publish/delivery/delivery.ts";
import { type StubResponse, StubApi } from "../../fixtures/stub-api.ts";
import { COMMITS, defaultPages, SITE, tagOf, type World } from "./world.ts";

const FLUX = { name: "flux-system", namespace: "flux-system" };
const WEB = { name: "web", namespace: "site-blog", uid: "d", generation: 1 };

/** A cluster that is at every moment what the manifests say: Flux, one Deployment, and its pod that serves the pages. */
export class SimulatedCluster {
  /** Tags whose pods a quota refuses. */
  readonly refused = new Set<string>();
  /** Called once, as soon as a refusal is seen. */
  onRefused: (() => Promise<void>) | undefined;
  isSuspended = false;
  readonly #world: World;
  readonly #api: StubApi;

  private constructor(world: World, api: StubApi) {
    this.#world = world;
    this.#api = api;
  }

  static async open(world: World): Promise<SimulatedCluster> {
    const api = await StubApi.open((_method, path) => cluster.#respond(path));
    const cluster = new SimulatedCluster(world, api);
    return cluster;
  }

  get cluster(): DeliveryCluster {
    return { api: this.#api.api, source: FLUX };
  }

  close(): void {
    this.#api.close();
  }

  async #respond(path: string): Promise<StubResponse | undefined> {
    const image = /image: (\S+)/.exec(await this.#world.manifest())?.[1] ?? "";
    const tag = /:(blog-[0-9a-f]+)/.exec(image)?.[1] ?? "";
    if (path.includes("/proxy/"))
      return servePage(tag, path.slice(path.indexOf("/proxy/") + "/proxy/".length));
    const kind = /\/(gitrepositories|kustomizations|deployments|replicasets|pods)(\/?)/.exec(path);
    const object = await this.#object(kind?.[1], { image, tag });
    if (object === undefined) return undefined;
    return { body: kind?.[2] === "/" ? object : { items: [object] } };
  }

  async #object(kind = "", { image, tag }: { readonly image: string; readonly tag: string }) {
    const isRefused = this.refused.has(tag);
    const conditions = isRefused
      ? [{ type: "ReplicaFailure", status: "True", reason: "FailedCreate", message: "exceeded quota: small" }]
      : [];
    const template = { spec: { containers: [{ name: "web", image }] } };
    const ready = isRefused ? 0 : 1;
    switch (kind) {
      case "gitrepositories": {
        const revision = await this.#revision();
        const spec = { url: "https://git.lan/k8s.git", ref: { branch: "main" }, suspend: this.isSuspended };
        return { metadata: FLUX, spec, status: { artifact: { revision } } };
      }
      case "kustomizations": {
        const sourceRef = { kind: "GitRepository", name: FLUX.name };
        return {
          metadata: FLUX,
          spec: { sourceRef },
          status: { lastAppliedRevision: await this.#revision() },
        };
      }
      case "deployments": {
        const status = {
          observedGeneration: 1,
          replicas: 1,
          updatedReplicas: ready,
          readyReplicas: ready,
          availableReplicas: ready,
        };
        return { metadata: WEB, spec: { selector: {}, template }, status: { ...status, conditions } };
      }
      case "replicasets": {
        const metadata = { uid: `r-${tag}`, ownerReferences: [{ uid: WEB.uid }] };
        // A request that arrives meanwhile waits for the same call.
        const called = this.onRefused?.();
        if (called !== undefined) this.onRefused = () => called;
        await called;
        return { metadata, spec: { template }, status: { conditions } };
      }
      case "pods": {
        const metadata = { name: `web-${tag}`, namespace: WEB.namespace, uid: `p-${tag}` };
        const containerStatuses = [{ name: "web", image, ready: !isRefused, imageID: image }];
        const readiness = { type: "Ready", status: isRefused ? "False" : "True" };
        return { metadata, spec: template.spec, status: { conditions: [readiness], containerStatuses } };
      }
      default:
        return undefined;
    }
  }

  async #revision(): Promise<string> {
    return `main@sha1:${(await this.#world.remote.git("rev-parse", "main")).trim()}`;
  }
}

function servePage(tag: string, path: string): StubResponse {
  const commit = Object.values(COMMITS).find((one) => tagOf(one).startsWith(tag)) ?? "";
  const page = defaultPages(commit)[path === "" || path.endsWith("/") ? `${path}index.html` : path];
  const headers = { "castle-release": tag };
  return page === undefined
    ? { status: 404, headers, body: `${SITE.name} has no such page` }
    : { headers, body: page };
}
