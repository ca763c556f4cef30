import { z } from "zod";
import { isMovingTag } from "../../../clients/registry/moving-tag.ts";
import { platformImages } from "../../../manifests/platform/components.ts";
import type { Rule, FindingBody } from "../rule.ts";
import { type HelmValues, collectHelmValues } from "../helm-values.ts";
import { selectMap } from "../../../manifests/read/objects/fields.ts";
import { podTemplates } from "../../../manifests/read/objects/pods.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";

/** The lab registry for castle's own images. Nothing else is pushed there. */
const LAB_REGISTRY_PREFIX = "castle.local/";

/** A mutable tag does not identify the running version and cannot be rolled back. */
export const staticTag: Rule = {
  id: "static-tag",
  title: "An image uses a mutable tag",
  requiredKinds: ["Deployment", "DaemonSet", "StatefulSet"],
  diagnose: (input) => {
    const castle = input.examination?.castle;
    // castle controls the tags of the platform images.
    const own = new Set<string>(castle === undefined ? [] : Object.values(platformImages(castle)));
    const inPods = podTemplates(input.manifests).flatMap(({ manifest, spec }) =>
      [...spec.initContainers, ...spec.containers].flatMap(({ name, image }) => {
        if (image === "" || image.startsWith(LAB_REGISTRY_PREFIX) || own.has(image)) return [];
        // A hook runs once, and its image is the choice of the chart's author.
        if ("helm.sh/hook" in selectMap(manifest.body, "metadata.annotations")) return [];
        // A digest is immutable, and a variable's value is unknown.
        if (image.includes("@") || isVariable(image)) return [];
        const [, repository, tag] = /^(.*?)(?::([^/:]+))?$/.exec(image) ?? [];
        if (tag !== undefined && !isMovingTag(tag, repository)) return [];
        return {
          severity: "warning" as const,
          object: objectName(manifest),
          message: `container ${name} uses ${image}, ${tag === undefined ? "which defaults to the mutable tag latest" : "a mutable tag"}`,
          evidence: [`${manifest.origin}: image ${image}`],
          command: editCommand(input, manifest),
          fix: FIX,
        };
      }),
    );
    return [...inPods, ...collectHelmValues(input).flatMap(diagnoseValues)];
  },
};

const FIX = "pin a version or a commit, preferably with its digest (NAME:TAG@sha256:…)";

const Image = z.object({
  registry: z.string().nullish(),
  repository: z.string().nullish(),
  // YAML reads 1.27 as a number.
  tag: z.union([z.string(), z.number()]).transform(String),
  digest: z.string().nullish(),
});

/** Charts specify images as `image: {repository, tag}`, at the top level or inside a component. */
function diagnoseValues({ values, origin, command }: HelmValues): FindingBody[] {
  return findImages(values, []).flatMap(({ path, image: { registry, repository, tag, digest } }) => {
    // Without a tag, a chart uses its appVersion.
    if (tag === "" || tag.includes("@") || isVariable(tag)) return [];
    if (typeof digest === "string" && digest !== "") return [];
    const name = [registry, repository].filter((part) => typeof part === "string" && part !== "").join("/");
    if (!isMovingTag(tag, name)) return [];
    return {
      severity: "warning" as const,
      object: `Helm values, ${path}`,
      message: `the tag ${tag}${name === "" ? "" : ` of ${name}`} is mutable`,
      evidence: [`${origin}: ${path}.tag ${tag}`],
      command,
      fix: FIX,
    };
  });
}

interface PlacedImage {
  readonly path: string;
  readonly image: z.infer<typeof Image>;
}

function findImages(value: unknown, path: readonly string[]): readonly PlacedImage[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]: [string, unknown]) => {
    const here = [...path, key];
    const image = key === "image" ? Image.safeParse(inner).data : undefined;
    return image === undefined ? findImages(inner, here) : [{ path: here.join("."), image }];
  });
}
