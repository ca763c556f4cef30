import { expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { parseChartReference } from "./chart-reference.ts";
import { findPin, renderChartApp, renderImageApp, renderIngress } from "./manifests.ts";

const COMMIT = "ab".repeat(20);

function render(reference: string, pin?: string) {
  return renderChartApp(
    "shop",
    { chart: parseChartReference(reference), values: undefined, insecure: false },
    pin,
  );
}

it.each([
  ["oci://r.lan:5000/c/shop", { url: "oci://r.lan:5000/c/shop", ref: { semver: "*" } }, undefined],
  ["oci://r.lan/shop:1.0.0+b", { url: "oci://r.lan/shop", ref: { tag: "1.0.0_b" } }, undefined],
  ["https://c.lan/stable/shop@1.10", { url: "https://c.lan/stable" }, { chart: "shop", version: "1.10" }],
  [
    "https://g.lan/a.git//c/shop@v1.2.0",
    { url: "https://g.lan/a.git", ref: { tag: "v1.2.0" } },
    { chart: "./c/shop" },
  ],
  ["https://g.lan/a.git", { ref: { branch: "main" } }, { chart: "./" }],
  [`https://g.lan/a//c@${COMMIT}`, { ref: { commit: COMMIT } }, { chart: "./c" }],
  ["./charts/shop/", undefined, { chart: "./charts/shop", sourceRef: { name: "castle-apps" } }],
])("renders the source and chart for %s", (reference, source, chart) => {
  const files = render(reference);
  expect([
    parse(files["source.yaml"] ?? "")?.spec,
    parse(files["release.yaml"] ?? "").spec.chart?.spec,
  ]).toMatchObject([source, chart]);
});

it.each([
  ["oci://r.lan/shop", "1.2.3"],
  ["https://c.lan/shop", "v1.2.3"],
  ["https://g.lan/a.git//c@next", COMMIT],
])("pins the version of %s", (reference, pin) => {
  expect(findPin(render(reference))).toBeUndefined();
  expect(findPin(render(reference, pin))).toBe(pin);
});

it.each(["stable/shop", "https://c.lan", "https://c.lan/shop-1.0.0.tgz", "./../shop", "oci://r.lan/a\nb: c"])(
  "refuses %j",
  (text) => {
    expect(() => parseChartReference(text)).toThrow("not a valid chart reference");
  },
);

it("rejects a chart URL with credentials without printing them", () => {
  expect(() => parseChartReference("https://me:hunter2@c.lan/shop")).toThrow(/^(?!.*hunter2).*credentials/);
});

it("routes to an HTTPS backend through a ServersTransport", () => {
  const files = renderIngress("a", "a.lan", { service: "web", port: 443, secure: true }, "ca");
  const [transport, route, certificate] = parseAllDocuments(files["ingress.yaml"] ?? "").map((one) =>
    one.toJS(),
  );
  expect(route.spec).toMatchObject({
    routes: [{ services: [{ name: "web", scheme: "https", serversTransport: transport.metadata.name }] }],
    tls: { secretName: certificate.spec.secretName },
  });
});

it("quotes a name that Kubernetes would read as a boolean", () => {
  const files = {
    ...renderImageApp("no", "nginx", 80),
    ...renderIngress("no", "no.lan", { service: "no", port: 80 }, "ca"),
  };
  for (const text of Object.values(files)) expect(parse(text, { version: "1.1" })).toEqual(parse(text));
});
