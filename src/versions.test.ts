import { readdir, readFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { monitoringImages, platformImages as labImages } from "./parts/platform-images.ts";
import { platformImages } from "./platform/platform-context.ts";
import { versions } from "./versions.ts";

const read = (path: string) => readFile(new URL(path, import.meta.url), "utf8");

it("is the only source file with a version of the platform", async () => {
  const { flux, metallb, traefik, certManager, prometheus, alertmanager, nodeExporter, grafana } = versions;
  const tags = [flux, metallb, traefik, certManager, prometheus, alertmanager, nodeExporter, grafana];
  const pattern = new RegExp(
    `(?<![\\d.])(${tags.map((tag) => tag.slice(1).replaceAll(".", "\\.")).join("|")})\\b`,
  );
  const found: string[] = [];
  for (const file of await readdir(new URL(".", import.meta.url), { recursive: true })) {
    if (/(?<!\.test)\.ts$/.test(file) && pattern.test(await read(file))) found.push(file);
  }
  expect(found).toEqual(["versions.ts"]);
});

it("gives the lab the images that the manifests name", () => {
  const { grafana: _grafana, placeholder: _placeholder, ...named } = platformImages({});
  const built = [...labImages, ...monitoringImages].map(({ repository, tags }) => `${repository}:${tags[0]}`);
  expect(built.toSorted()).toEqual(Object.values(named).toSorted());
});

it.each([
  ["flux", "github.com/fluxcd/source-controller", versions.flux],
  ["flux", "github.com/fluxcd/kustomize-controller", versions.flux],
  ["metallb", "go.universe.tf/metallb", versions.metallb],
  ["traefik", "github.com/traefik/traefik/v3", versions.traefik],
  ["cert-manager", "github.com/cert-manager/cert-manager", versions.certManager],
  ["monitoring", "github.com/prometheus/alertmanager", versions.alertmanager],
  ["monitoring", "github.com/prometheus/node_exporter", versions.nodeExporter],
  // Prometheus 3.13 is the module v0.313.
  ["monitoring", "github.com/prometheus/prometheus", versions.prometheus.replace("v3.", "v0.3")],
])("parts/%s pins %s %s", async (group, module, version) => {
  expect(await read(`../parts/${group}/go.mod`)).toMatch(new RegExp(`\\s${module} ${version}\\s`));
});
