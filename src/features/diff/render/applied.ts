import { isReplicated } from "../../../manifests/read/objects/flux-objects.ts";
import { isDeepStrictEqual } from "node:util";
import { selectString } from "../../../manifests/read/objects/fields.ts";
import { type Manifest, manifestOf } from "../../../manifests/read/objects/manifest.ts";
import type { WrittenApps } from "../../../manifests/read/repository/apps.ts";
import { CLUSTER_SCOPED } from "../../../manifests/read/repository/fallback.ts";
import { type BuiltObject, type Fields, nameOf } from "../../../manifests/read/repository/objects.ts";
import { memoize } from "../../../support/memoize.ts";
import { toProvided } from "./variable-sources.ts";
import { asMapping, asText } from "../../../spec/config-tree.ts";

const REFERRED_KIND = /^(?:ConfigMap|Secret|(?:Git|Helm|OCI)Repository|HelmChart|Bucket)$/;

/** The sources, ConfigMaps, and Secrets that a cluster's owners apply, for the owners that refer to them. */
export class AppliedObjects {
  /** By "KIND NAME", and then by namespace. */
  readonly #objects = new Map<string, Map<string, Manifest>>();
  readonly #written: WrittenApps;
  readonly #managed: Set<string>;
  readonly #lists = new Map<number, readonly Manifest[]>();
  #edits = 0;

  /** @param managed what either tree applies. A file with another object may have been applied by hand. */
  constructor(written: WrittenApps, managed: Set<string>) {
    this.#written = written;
    this.#managed = managed;
  }

  /** Changes whenever `find` or `list` may return something else. */
  get version(): number {
    return this.#edits + this.#managed.size;
  }

  /** Forgets the objects that are not among these. */
  retain(objects: readonly Manifest[]): void {
    const current = new AppliedObjects(this.#written, this.#managed);
    current.add(objects);
    for (const [key, all] of this.#objects)
      for (const namespace of all.keys()) {
        if (current.#objects.get(key)?.has(namespace)) continue;
        all.delete(namespace);
        this.#edits += 1;
      }
  }

  add(objects: readonly Manifest[]): void {
    for (const object of objects) {
      const one = toProvided(object);
      if (!REFERRED_KIND.test(one.kind)) continue;
      const key = `${one.kind} ${one.name}`;
      const all = memoize(this.#objects, key, () => new Map<string, Manifest>());
      if (isDeepStrictEqual(all.get(one.namespace)?.body, one.body)) continue;
      all.set(one.namespace, one);
      this.#managed.add(key);
      this.#edits += 1;
    }
  }

  find(kind: string, name: string, { body, file }: BuiltObject): Fields | undefined {
    const key = `${kind} ${name}`;
    const isSource = kind !== "ConfigMap" && kind !== "Secret";
    const namespace =
      (isSource ? selectString(body, "spec.sourceRef.namespace") : undefined) ??
      selectString(body, "metadata.namespace") ??
      "default";
    const all = this.#objects.get(key);
    const found =
      all?.get(namespace) ?? [...(all?.values() ?? [])].find((one) => isSource || isReplicated(one.body));
    if (found !== undefined) return asMapping(found.body);
    return this.#managed.has(key) ? undefined : this.#written.findObject(kind, name, file);
  }

  /** Without the Secrets that controllers create. With the objects that show which source is this repository. */
  list(): readonly Manifest[] {
    return memoize(this.#lists, this.version, () => [
      ...[...this.#objects.values()]
        .flatMap((all) => [...all.values()])
        .filter(({ body }) => "kind" in asMapping(body)),
      ...this.#written.objects.flatMap((object) => {
        const kind = asText(object.body["kind"]);
        const isListed = REFERRED_KIND.test(kind) || kind === "Kustomization" || kind === "FluxInstance";
        if (!isListed || this.#managed.has(`${kind} ${nameOf(object)}`)) return [];
        return manifestOf(object.body, "") ?? [];
      }),
    ]);
  }
}

/** kustomize and Argo CD also set a namespace on objects that have none in a cluster. */
export function toManifest(
  { body, template }: Pick<BuiltObject, "body" | "template">,
  origin: string,
  appliedBy?: Manifest,
): Manifest | undefined {
  const manifest = manifestOf(body, origin);
  if (manifest === undefined) return undefined;
  const { kind, namespace } = manifest;
  const isGlobal = CLUSTER_SCOPED.includes(kind) || /^(?:Namespace$|Cluster[A-Z])|Class$/.test(kind);
  return { ...manifest, namespace: isGlobal ? "" : namespace, template, appliedBy };
}
