import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { memoize } from "../../support/memoize.ts";
import type { KubernetesApi } from "./api.ts";
import { groupPath, objectPath } from "./model/kind.ts";
import { type KubernetesObject, objectName } from "./object.ts";

const listShape = z.object({
  resources: z.array(z.object({ name: z.string(), kind: z.string(), namespaced: z.boolean() })),
});

type Resource = z.infer<typeof listShape>["resources"][number];

/** The API paths of each kind, discovered once per group. */
export class Resources {
  readonly #api: KubernetesApi;
  readonly #known = new Map<string, readonly Resource[]>();
  /** Requests in flight, shared by all objects of a group. */
  readonly #asked = new Map<string, Promise<readonly Resource[]>>();

  constructor(api: KubernetesApi) {
    this.#api = api;
  }

  /** The object's path. @throws CastleError kubernetes/unknown-kind, kubernetes/unreachable */
  async path(object: KubernetesObject, signal?: AbortSignal): Promise<string> {
    const { name: plural, namespaced } = await this.#resource(object, signal);
    return objectPath({ apiVersion: object.apiVersion, plural, namespaced }, object.metadata);
  }

  async #resource(object: KubernetesObject, signal: AbortSignal | undefined): Promise<Resource> {
    const { apiVersion, kind } = object;
    const known = this.#known.get(apiVersion) ?? [];
    const found = findByKind(known, kind) ?? findByKind(await this.#ask(apiVersion, signal), kind);
    if (found !== undefined) return found;
    throw new CastleError("kubernetes/unknown-kind", {
      message: `${objectName(object)}: the cluster does not serve ${kind} in ${apiVersion}`,
      hint: "install its CustomResourceDefinition first",
    });
  }

  #ask(apiVersion: string, signal: AbortSignal | undefined): Promise<readonly Resource[]> {
    return memoize(this.#asked, apiVersion, () =>
      this.#discover(apiVersion, signal).finally(() => this.#asked.delete(apiVersion)),
    );
  }

  async #discover(apiVersion: string, signal: AbortSignal | undefined): Promise<readonly Resource[]> {
    const answer = await this.#api.call({ path: groupPath(apiVersion), signal });
    const resources = listShape.safeParse(answer.body).data?.resources ?? [];
    this.#known.set(apiVersion, resources);
    return resources;
  }
}

/** Subresources such as deployments/scale carry a kind as well. */
function findByKind(resources: readonly Resource[], kind: string): Resource | undefined {
  return resources.find((resource) => resource.kind === kind && !resource.name.includes("/"));
}
