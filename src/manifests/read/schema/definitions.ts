import type { ManifestInput } from "../objects/input.ts";
import type { Manifest } from "../objects/manifest.ts";
import { readDocuments } from "../objects/yaml-documents.ts";
import { DefinitionSpec, compileDefinitions } from "./compile.ts";
import { readField } from "./fields.ts";
import { type Schema, createSchema, kubernetesSchema, platformSchema } from "./schema.ts";

/** A schema that an object is checked against. */
export interface Definition {
  readonly schema: Schema;
  /** For example "Kubernetes v1.37.3". */
  readonly source: string;
  /** `deployed`: a CRD of the object's own cluster. `assumed`: the cluster may have an older or newer one. */
  readonly basis: "built-in" | "deployed" | "assumed";
}

/** API groups without custom resources. */
const BUILT_IN =
  /^(?:v1|(?:apps|batch|autoscaling|policy|extensions|[a-z]+\.k8s\.io|rbac\.authorization\.k8s\.io)\/v\w+)$/;

/** Returns a function that lists the definitions that may apply to an object. CRDs of its own cluster take precedence. */
export function indexDefinitions(input: ManifestInput): (manifest: Manifest) => readonly Definition[] {
  const own = input.manifests.filter(isCrd);
  const others = (input.elsewhere ?? []).filter(isCrd);
  return ({ apiVersion, kind }) => {
    const kubernetes = kubernetesSchema();
    const builtIn = {
      schema: kubernetes,
      source: `Kubernetes ${kubernetes.version}`,
      basis: "built-in",
    } as const;
    if (kubernetes.kinds.has(`${apiVersion} ${kind}`)) return [builtIn];
    const [group = ""] = apiVersion.split("/");
    const select = (crds: readonly Manifest[], basis: Definition["basis"]) =>
      crds.flatMap((crd) => {
        const found = crd.name.endsWith(`.${group}`) ? readDefinition(crd, kind) : undefined;
        if (found?.group !== group || found.kind !== kind) return [];
        return [{ schema: found.schema, source: `the CRD at ${crd.origin}`, basis }];
      });
    const deployed = select(own, "deployed");
    if (deployed.length > 0) return deployed;
    const assumed = [...select(others, "assumed"), ...findBundled(group, kind)];
    return assumed.length === 0 && BUILT_IN.test(apiVersion) ? [builtIn] : assumed;
  };
}

export function isCrd({ kind }: Manifest): boolean {
  return kind === "CustomResourceDefinition";
}

function findBundled(group: string, kind: string): readonly Definition[] {
  const schema = platformSchema();
  const [, name, version] =
    /([^/]+)(?:\/v\d+)?@(.+)/.exec(schema.sources[`${group} ${kind}`] ?? schema.sources[group] ?? "") ?? [];
  return name === undefined ? [] : [{ schema, source: `${name} ${version}`, basis: "assumed" }];
}

const cache = new WeakMap<Manifest, { group: string; kind: string; schema: Schema } | undefined>();

function readDefinition(crd: Manifest, kind: string) {
  if (cache.has(crd)) return cache.get(crd);
  // readDocuments leaves the spec of a long CRD as text. It is parsed only if it may define this kind.
  const text = readField(crd.body, "spec");
  if (typeof text === "string" && !text.includes(kind)) return undefined;
  const body = typeof text === "string" ? readDocuments(text).documents[0]?.body : crd.body;
  const spec = DefinitionSpec.safeParse(readField(body, "spec")).data;
  const found = spec && {
    group: spec.group,
    kind: spec.names.kind,
    schema: createSchema(compileDefinitions([spec]), kubernetesSchema()),
  };
  cache.set(crd, found);
  return found;
}
