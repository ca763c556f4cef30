import { describe, expect, it } from "vitest";
import { findImage, assertNotAutomated, type WantedImage, findWatchedPlaces } from "./image-edit.ts";

const OURS = "registry.lan:5000/tazlab/blog";
const wanted: WantedImage = { name: OURS, isOurs: (name) => name === OURS };

const file = (text: string, path = "apps/blog.yaml") => ({ path, bytes: Buffer.from(text) });
const container = (image: string) => `kind: Deployment
metadata: { name: web, namespace: site-blog }
spec: { template: { spec: { containers: [{ name: web, image: ${image} }] } } }
`;

describe("a Kustomization that sets the image", () => {
  const images = (tag: string, more = "") => `kind: Kustomization
${more}images:
  - name: ${OURS}
    newTag: ${tag}
`;
  const base = [
    file(container(`${OURS}:blog-1111111`), "base/web.yaml"),
    file("resources: [web.yaml]\n", "base/kustomization.yaml"),
  ];

  it.each([
    [
      "beside the Deployment",
      [
        file(container(`${OURS}:1`), "apps/web.yaml"),
        file(images("2", "resources: [web.yaml]\n"), "apps/kustomization.yaml"),
      ],
      "apps/kustomization.yaml",
    ],
    [
      "of an overlay",
      [...base, file(images("2", "resources: [../../base]\n"), "overlays/home/kustomization.yml")],
      "overlays/home/kustomization.yml",
    ],
    [
      "around another that does",
      [
        base[0]!,
        file(images("1", "resources: [web.yaml]\n"), "base/kustomization.yaml"),
        file(images("2", "resources: [../base]\n"), "home/kustomization.yaml"),
      ],
      "home/kustomization.yaml",
    ],
    [
      "of Flux' own kind",
      [
        ...base,
        file(
          `kind: Kustomization\nmetadata: { name: blog }\nspec:\n  path: ./base\n  images:\n    - name: ${OURS}\n      newTag: x\n`,
          "clusters/home/blog.yaml",
        ),
      ],
      "clusters/home/blog.yaml",
    ],
  ])("%s is the place to write", (_where, files, wantedFile) => {
    expect(findImage(files, wanted)).toMatchObject({ file: wantedFile, kind: "kustomize" });
  });

  it("does not override a Deployment that it does not build", () => {
    const files = [
      file(container(`${OURS}:1`), "other/web.yaml"),
      ...base.slice(1),
      file(images("2", "resources: [../base]\n"), "home/kustomization.yaml"),
    ];
    expect(() => findImage(files, wanted)).toThrow(/2 places reference the image/);
  });
});

describe("a line that Flux's image automation writes", () => {
  it.each([
    [
      "image",
      `kind: Pod\nspec:\n  containers:\n    - image: ${OURS}:1.0 # {"$imagepolicy": "flux-system:blog"}\n      name: web\n`,
    ],
    [
      "tag of a Kustomization",
      `images:\n  - name: ${OURS}\n    newTag: "1" # {"$imagepolicy": "flux-system:blog:tag"}\n`,
    ],
    [
      "tag of Helm's values",
      `image:\n  repository: ${OURS}\n  tag: 1.0.0   #   {"$imagepolicy":"flux-system:blog:tag"}\r\n`,
    ],
  ])("is refused: %s", (_where, text) => {
    const place = findImage([file(text)], wanted);
    expect(place.policy).toBe("flux-system:blog");
    expect(() => assertNotAutomated(place)).toThrow(/flux-system:blog/);
  });

  it("is not detected from a marker on another line, or from an ImageRepository", () => {
    const watch = `kind: ImageRepository\nmetadata: { name: blog, namespace: flux-system }\nspec: { image: "${OURS}" }\n`;
    const files = [
      file(`${container(OURS)}# {"$imagepolicy": "flux-system:blog"}\n`),
      file(watch, "watch.yaml"),
    ];
    const place = findImage(files, wanted);
    expect(place).toMatchObject({ file: "apps/blog.yaml" });
    expect(place.policy).toBeUndefined();
    expect(findWatchedPlaces(files, wanted)).toMatchObject([{ file: "watch.yaml", line: 3 }]);
  });
});
