import { expect, it } from "vitest";
import { partsCatalogue } from "./catalogue.ts";
import { rackParts, rackPrograms } from "./rack-parts.ts";

const gitops = { repository: "https://git.lan/k8s.git", branch: "main", path: "clusters/fortress" };
const rendered = ["flux-manifests", "metallb-manifests", "traefik-crds", "cert-manager-manifests"];

it("a rack without a platform needs no parts", () => {
  expect(rackParts({}, partsCatalogue)).toEqual([]);
});

it("a rack with a platform needs its manifests, and castle's own images if it has a registry", () => {
  expect(rackParts({ gitops }, partsCatalogue)).toEqual(rendered);
  const registry = "registry.lan/tazlab";
  const own = ["image-vip-warden"];
  expect(rackParts({ gitops, registry }, partsCatalogue)).toEqual([...rendered, ...own]);
  const monitoring = { prometheus: true, grafana: false };
  const all = rackParts({ gitops, registry, monitoring }, partsCatalogue);
  expect(all).toEqual([...rendered, ...own, "image-exporter"]);
});

it("a rack needs talosctl and kubectl, and Hugo if it has sites", () => {
  expect(rackPrograms({})).toEqual(["talosctl", "kubectl"]);
  const site = { name: "blog", host: "blog.lan", source: "site", image: "registry.lan/blog" };
  const programs = rackPrograms({ sites: [site] });
  expect(programs).toEqual(["talosctl", "kubectl", "hugo"]);
  expect(partsCatalogue.map(({ name }) => name)).toEqual(expect.arrayContaining([...programs]));
});

it("programs that go into an image are not marked as wanted on the host", () => {
  const pieces = partsCatalogue.filter(({ name }) =>
    ["vip-warden", "cert-manager", "exporter"].includes(name),
  );
  expect(pieces.map(({ wanted }) => wanted)).toEqual([false, false, false]);
});

it("a rack with Cilium needs its chart, but none of its programs", () => {
  expect(rackParts({ network: { cni: "cilium" } }, partsCatalogue)).toEqual(["cilium-chart"]);
});
