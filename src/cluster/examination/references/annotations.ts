import {
  type StringField,
  listStrings,
  selectMap,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";

/** An annotation on an Ingress or Gateway, or on the enabled ingresses in a HelmRelease's values. */
export function findIngressAnnotations({ kind, body }: Manifest, key: string): readonly StringField[] {
  if (kind === "HelmRelease") {
    return listStrings(body, (map) => selectValues(map, "enabled").includes(false)).filter(
      ({ path, text }) =>
        text !== "" &&
        path.endsWith(`.annotations.${key}`) &&
        /^spec\.values\.(?:\S+\.)?ingress\./.test(path),
    );
  }
  if (kind !== "Ingress" && kind !== "Gateway") return [];
  const text = selectMap(body, "metadata.annotations")[key];
  return typeof text === "string" && text !== "" ? [{ path: `annotation ${key}`, text }] : [];
}
