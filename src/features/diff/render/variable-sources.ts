import { selectMap, selectStrings, selectValues } from "../../../manifests/read/objects/fields.ts";
import { isReplicated } from "../../../manifests/read/objects/flux-objects.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import type { Fields } from "../../../manifests/read/repository/objects.ts";
import { sha256 } from "../../../support/sha256.ts";
import { asMapping, asText } from "../../../spec/config-tree.ts";

export interface Variable {
  /** For a secret one, only a digest of what the repository has. */
  readonly value: string;
  readonly isSecret: boolean;
  readonly source: string;
}

/** A Kustomization's `postBuild`. */
export interface VariableSources {
  readonly values: ReadonlyMap<string, Variable>;
  /** `opaque`: a controller fills it, with unknown keys. `absent`: it can only have been created by hand. */
  readonly sources: readonly { name: string; isOptional: boolean; state: "known" | "opaque" | "absent" }[];
}

export function readVariableSources(
  kustomization: Fields,
  find: (kind: string, name: string) => Fields | undefined,
): VariableSources {
  const values = new Map<string, Variable>();
  const sources = selectValues(kustomization, "spec.postBuild.substituteFrom")
    .map(asMapping)
    .map(({ kind, name, optional }) => {
      const source = `${asText(kind)} ${asText(name)}`;
      const body = find(asText(kind), asText(name));
      const isSecret = kind === "Secret" || body?.["sops"] !== undefined;
      const pairs = Object.entries({ ...selectMap(body, "data"), ...selectMap(body, "stringData") });
      for (const [key, value] of pairs)
        values.set(key, { value: isSecret ? sha256(asText(value)) : asText(value), isSecret, source });
      const isOpaque = pairs.length === 0 && (isSecret || isReplicated(body));
      const state = isOpaque ? ("opaque" as const) : ("known" as const);
      return {
        name: source,
        isOptional: optional === true,
        state: body === undefined ? ("absent" as const) : state,
      };
    });
  for (const [key, value] of Object.entries(selectMap(kustomization, "spec.postBuild.substitute")))
    values.set(key, { value: asText(value), isSecret: false, source: "postBuild.substitute" });
  return { values, sources };
}

/** The Secret that a controller creates for an object, or else the object. It has no data if its keys are unknown. */
export function toProvided(object: Manifest): Manifest {
  const secret = predictSecret(asMapping(object.body));
  return secret === undefined ? object : { ...object, kind: "Secret", ...secret };
}

function predictSecret(body: Fields): { name: string; body: Fields } | undefined {
  if (!/^(?:(?:External|Sealed|VaultStatic|Bitwarden)Secret|OnePasswordItem)$/.test(asText(body["kind"])))
    return undefined;
  const [name = ""] = [
    "spec.target.name",
    "spec.destination.name",
    "spec.secretName",
    "metadata.name",
  ].flatMap((path) => selectStrings(body, path));
  const listed = selectValues(body, "spec.data")
    .map(asMapping)
    .map(({ secretKey, remoteRef }) => [asText(secretKey), JSON.stringify(remoteRef)]);
  const templated = {
    ...selectMap(body, "spec.target.template.data"),
    ...selectMap(body, "spec.encryptedData"),
  };
  const isReplaced =
    Object.keys(templated).length > 0 &&
    !selectStrings(body, "spec.target.template.mergePolicy").includes("Merge");
  if (isReplaced) return { name, body: { data: templated } };
  return {
    name,
    body:
      selectValues(body, "spec.dataFrom").length > 0
        ? {}
        : { data: { ...Object.fromEntries(listed), ...templated } },
  };
}
