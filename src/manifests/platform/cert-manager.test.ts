import { expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { smallSources } from "../../../test/fixtures/platform-sources.ts";
import { parseCastle, PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { renderPlatform } from "../../../test/fixtures/render-platform.ts";

const CLOUDFLARE = "dns: { provider: cloudflare }";
const DOH = { recursiveNameservers: ["https://1.1.1.1/dns-query"], recursiveNameserversOnly: true };

function render(tls: string, base = PROXMOX_SPEC, hosts = "shop.tazlab.net") {
  const castle = parseCastle(`${base}ingress: { hosts: [${hosts}], tls: { acme: letsencrypt, ${tls} } }
sites: [{ name: a, host: a.tazlab.net, source: a, image: registry.lan/a }]`);
  return renderPlatform(castle, smallSources, { repository: { url: "https://git.lan/home.git" } });
}

function readController(files: ReadonlyMap<string, string>, kind: string) {
  const [, text = ""] = [...files].find(([path]) => path.endsWith("cert-manager/controller.yaml")) ?? [];
  return parseAllDocuments(text).find((document) => document.get("kind") === kind);
}

function readConfig(files: ReadonlyMap<string, string>): unknown {
  return parse(String(readController(files, "ConfigMap")?.getIn(["data", "config.yaml"])));
}

it.each([
  ["", {}],
  [CLOUDFLARE, DOH],
  ["issuers: { other: { acme: letsencrypt, dns: { provider: route53 } } }", DOH],
  [`${CLOUDFLARE}, issuers: { own: { acme: "https://ca.lan/dir", dns: { provider: rfc2136 } } }`, {}],
  [`${CLOUDFLARE}, recursiveNameservers: []`, {}],
  [
    "recursiveNameservers: [192.168.1.2], recursiveNameserversOnly: false",
    { recursiveNameservers: ["192.168.1.2:53"] },
  ],
])("{ %s } checks DNS challenges with %j", (tls, servers) => {
  expect(readConfig(render(tls))).toHaveProperty("acmeDNS01Config", { checkRetryPeriod: "2s", ...servers });
});

it("a lab keeps its own DNS", () => {
  const files = render(CLOUDFLARE, "castle: home\nhypervisor: lab\ngitops: {}\n");
  expect(readConfig(files)).toHaveProperty("acmeDNS01Config", { checkRetryPeriod: "2s" });
});

it.each([
  "[1.1.1]",
  '["1.1.1.1:70000"]',
  '["http://dns.lan/q"]',
  '["https://me:pw@dns.lan/q"]',
  "[], certManager: external",
])("recursiveNameservers: %s is refused", (value) => {
  expect(() => render(`recursiveNameservers: ${value}`)).toThrow("ingress.tls.recursiveNameservers");
});

it("name servers change no issuer and no certificate, so nothing is ordered again", () => {
  const before = render(`${CLOUDFLARE}, recursiveNameservers: []`);
  const changed = [...render(CLOUDFLARE)].filter(([path, text]) => before.get(path) !== text);
  expect(changed.map(([path]) => path)).toEqual([expect.stringContaining("cert-manager/controller.yaml")]);
});

it("the controller reaches sites and ingress.hosts without the router", () => {
  const files = render(CLOUDFLARE, PROXMOX_SPEC, 'shop.tazlab.net, a.tazlab.net, "*.tazlab.net"');
  expect(readController(files, "Deployment")?.toJS()).toHaveProperty("spec.template.spec.hostAliases", [
    { ip: "192.168.1.230", hostnames: ["a.tazlab.net", "shop.tazlab.net"] },
  ]);
});
