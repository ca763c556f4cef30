import { expect, it } from "vitest";
import { partsCatalogue } from "./catalogue.ts";
import { rackParts, rackPrograms } from "./rack-parts.ts";

const gitops = { repository: "https://git.lan/k8s.git", branch: "main", path: "clusters/fortress" };
const rendered = ["flux-manifests", "metallb-manifests", "traefik-crds", "cert-manager-manifests"];

it("are none for a rack that ends at its nodes", () => {
  expect(rackParts({}, partsCatalogue)).toEqual([]);
});

it("are what a platform is rendered from, and castle's own images where a registry takes them", () => {
  expect(rackParts({ gitops }, partsCatalogue)).toEqual(rendered);
  const registry = "registry.lan/tazlab";
  const own = ["image-vip-warden"];
  expect(rackParts({ gitops, registry }, partsCatalogue)).toEqual([...rendered, ...own]);
  const monitoring = { prometheus: true, grafana: false };
  const all = rackParts({ gitops, registry, monitoring }, partsCatalogue);
  expect(all).toEqual([...rendered, ...own, "image-exporter"]);
});

it("go with the programs that castle calls, Hugo where there are sites", () => {
  expect(rackPrograms({})).toEqual(["talosctl", "kubectl"]);
  const site = { name: "blog", host: "blog.lan", source: "site", image: "registry.lan/blog" };
  const programs = rackPrograms({ sites: [site] });
  expect(programs).toEqual(["talosctl", "kubectl", "hugo"]);
  expect(partsCatalogue.map(({ name }) => name)).toEqual(expect.arrayContaining([...programs]));
});

it("are built for Linux where they end in an image", () => {
  const pieces = partsCatalogue.filter(({ name }) =>
    ["vip-warden", "cert-manager", "exporter"].includes(name),
  );
  expect(pieces.map(({ wanted }) => wanted)).toEqual([false, false, false]);
});

it("have Cilium's chart, and none of its programs", () => {
  expect(rackParts({ network: { cni: "cilium" } }, partsCatalogue)).toEqual(["cilium-chart"]);
});
