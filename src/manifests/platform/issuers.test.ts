import { expect, it } from "vitest";
import { parseSpec } from "../../spec/parse.ts";
import { clusterIssuer, listIssuers, siteIssuer } from "./issuers.ts";

function castleWith(tls: string) {
  const text = `castle: c\nhypervisor: lab\ngitops: {}\ningress: { tls: { ${tls} } }\n`;
  const parsed = parseSpec(text, "castle.yaml");
  if ("problems" in parsed) throw new Error(parsed.problems.map(({ message }) => message).join("; "));
  return parsed.castle;
}

it.each([
  ["acme: letsencrypt, email: me@example.org", undefined],
  ["acme: letsencrypt-staging, email: me@example.org", undefined],
  ['acme: "https://acme-v02.api.letsencrypt.org/directory", email: me@example.org', undefined],
  ['acme: "https://ca.lan/acme/directory", email: me@example.org', "me@example.org"],
  ['acme: "https://ca.lan/acme/directory"', undefined],
])("{ %s } gives the authority the address %s", (tls, email) => {
  expect(siteIssuer(castleWith(tls), undefined)?.email).toBe(email);
});

it.each([
  ["acme: letsencrypt", "letsencrypt"],
  ["acme: letsencrypt-staging", "letsencrypt-staging"],
  ['acme: "https://ca.lan:9000/acme/acme/directory"', "ca.lan"],
])("{ %s } is the issuer %s", (tls, name) => {
  expect(siteIssuer(castleWith(tls), undefined)?.name).toBe(name);
});

it("a lab's CA replaces the public ones, but not a private one", () => {
  const castle = castleWith('acme: letsencrypt, issuers: { inside: { acme: "https://ca.lan/dir" } }');
  const authority = { directory: "https://192.168.1.1:14000/dir", caBundle: "ROOT" };
  expect(listIssuers(castle, authority)).toEqual([
    { name: "letsencrypt", directory: authority.directory, ca: "ROOT" },
    { name: "inside", directory: "https://ca.lan/dir" },
  ]);
});

const acme = (tls: string) => {
  const issuer = siteIssuer(castleWith(tls), undefined);
  if (issuer === undefined) throw new Error("there is no issuer");
  return clusterIssuer(issuer)["spec"];
};

it("an issuer uses HTTP challenges, DNS challenges, or DNS challenges for some zones", () => {
  const cloudflare = { cloudflare: { apiTokenSecretRef: { name: "letsencrypt-dns", key: "secret" } } };
  const http = { http01: expect.anything() };
  expect(acme("acme: letsencrypt")).toMatchObject({ acme: { solvers: [http] } });
  expect(acme("acme: letsencrypt, dns: { provider: cloudflare }")).toMatchObject({
    acme: { solvers: [{ dns01: cloudflare }] },
  });
  expect(acme("acme: letsencrypt, dns: { provider: cloudflare, zones: [example.org] }")).toMatchObject({
    acme: { solvers: [{ dns01: cloudflare, selector: { dnsZones: ["example.org"] } }, http] },
  });
});

it("a name server that takes updates without a key needs no password", () => {
  const server = 'provider: rfc2136, settings: { nameserver: "192.168.1.1:53" }';
  expect(acme(`acme: letsencrypt, dns: { ${server} }`)).toMatchObject({
    acme: { solvers: [{ dns01: { rfc2136: { nameserver: "192.168.1.1:53" } } }] },
  });
});

it("the site issuer for a lab's CA gets no email address, as for Let's Encrypt", () => {
  const authority = { directory: "https://192.168.1.1:14000/dir", caBundle: "PEM" };
  const found = siteIssuer(castleWith("acme: letsencrypt, email: me@example.org"), authority);
  expect(found).toEqual({ name: "letsencrypt", directory: authority.directory, ca: "PEM" });
});
