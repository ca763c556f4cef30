import { readFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { allComponents, platformImages } from "./components.ts";
import { renderComponents } from "./render.ts";

const images = allComponents.flatMap(([, { images }]) => Object.values(images));
const pinned = [
  ...images.flatMap(({ lab }) => lab?.program ?? []).filter((program) => program.package !== "."),
  ...allComponents
    .flatMap(([, { manifests = [], testParts = [] }]) => [manifests, testParts].flat())
    .map((part) => ("folders" in part ? { ...part, package: part.folders[0]?.module } : part)),
];

it.each(pinned)("pins the version of $name in go.mod", async ({ name, group, version, package: path }) => {
  const pins = await readFile(new URL(`../../../parts/${group}/go.mod`, import.meta.url), "utf8");
  const found = [...pins.matchAll(/(\S+) (v\S+)/g)].filter(([, module]) =>
    `${path}/`.startsWith(`${module}/`),
  );
  // Prometheus 3.13 is the module v0.313.
  expect(found.at(-1)?.[2]).toBe(name.startsWith("prom") ? version.replace("v3.", "v0.3") : version);
});

it("has no two images with the same key", () => {
  expect(Object.keys(platformImages({}))).toHaveLength(images.length);
});

it("writes extra files as they are, and does not list them as resources", () => {
  const extraFiles = { "chart/list.yaml": "{{ . }}" };
  const files = renderComponents([{ name: "sites", dependsOn: [], files: {}, extraFiles }]);
  expect(files.get("sites/chart/list.yaml")).toBe("{{ . }}");
  expect(files.get("sites/kustomization.yaml")).not.toContain("list.yaml");
});
