import { expect, it } from "vitest";
import { partsCatalogue } from "./catalogue.ts";
import { proxmoxParts, proxmoxPrograms } from "./proxmox-parts.ts";

const gitops = { repository: "https://git.lan/k8s.git", branch: "main", path: "clusters/fortress" };
const rendered = ["flux-manifests", "metallb-manifests", "traefik-crds", "cert-manager-manifests"];

it("a Proxmox cluster without a platform needs no parts", () => {
  expect(proxmoxParts({}, partsCatalogue)).toEqual([]);
});

it("a Proxmox cluster with a platform needs its manifests, and castle's own images if it has a registry", () => {
  expect(proxmoxParts({ gitops }, partsCatalogue)).toEqual(rendered);
  const registry = "registry.lan/tazlab";
  const own = ["image-vip-warden"];
  expect(proxmoxParts({ gitops, registry }, partsCatalogue)).toEqual([...rendered, ...own]);
  const monitoring = { prometheus: true, grafana: false };
  const all = proxmoxParts({ gitops, registry, monitoring }, partsCatalogue);
  expect(all).toEqual([...rendered, ...own, "image-exporter"]);
});

it("a Proxmox cluster needs talosctl and kubectl, and Hugo if it has sites", () => {
  expect(proxmoxPrograms({})).toEqual(["talosctl", "kubectl"]);
  const site = { name: "blog", host: "blog.lan", source: "site", image: "registry.lan/blog" };
  const programs = proxmoxPrograms({ sites: [site] });
  expect(programs).toEqual(["talosctl", "kubectl", "hugo"]);
  expect(partsCatalogue.map(({ name }) => name)).toEqual(expect.arrayContaining([...programs]));
});

it("programs that go into an image are not marked as wanted on the host", () => {
  const pieces = partsCatalogue.filter(({ name }) =>
    ["vip-warden", "cert-manager", "exporter"].includes(name),
  );
  expect(pieces.map(({ wanted }) => wanted)).toEqual([false, false, false]);
});

it("a Proxmox cluster with Cilium needs its chart, but none of its programs", () => {
  expect(proxmoxParts({ network: { cni: "cilium" } }, partsCatalogue)).toEqual(["cilium-chart"]);
});
