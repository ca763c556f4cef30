import { describe, expect, test } from "vitest";
import { FLUX_RELEASE, listPinnedModules } from "../../../../scripts/platform-modules.ts";
import { diagnoseAmong } from "../../../cluster/examination/diagnose.ts";
import { refusedObject } from "../../../cluster/examination/rules/refused-object.ts";
import type { ManifestInput } from "../objects/input.ts";
import { readYaml } from "../objects/manifest.ts";
import { platformSchema } from "./schema.ts";

function read(yaml: string) {
  const { manifests, problems } = readYaml(yaml, "a.yaml");
  expect(problems).toEqual([]);
  return manifests;
}

function check(yaml: string, more: Partial<ManifestInput> = {}): string {
  return diagnoseAmong([refusedObject], { manifests: read(yaml), others: [], ...more })
    .map(({ severity, message }) => `${severity} ${message}`)
    .join("\n");
}

const resource = (apiVersion: string, kind: string) => (spec: string) =>
  `---\napiVersion: ${apiVersion}\nkind: ${kind}\nmetadata: {name: mail}\nspec: {${spec}}\n`;
const certificate = (rest: string) =>
  resource(
    "cert-manager.io/v1",
    "Certificate",
  )(`secretName: a, dnsNames: [a.lan], issuerRef: {name: a}, ${rest}`);
const repository = resource("source.toolkit.fluxcd.io/v1", "GitRepository");
const pool = resource("metallb.io/v1beta1", "IPAddressPool");
const route = resource("traefik.io/v1alpha1", "IngressRoute");
const provider = resource("notification.toolkit.fluxcd.io/v1beta3", "Provider");
const release = resource("helm.toolkit.fluxcd.io/v2", "HelmRelease");

describe("the platform's definitions", () => {
  test("match the pinned modules; if not, run scripts/platform-schema.ts", async () => {
    const pinned = (await listPinnedModules()).map(({ id }) => id);
    expect(Object.values(platformSchema().sources)).toEqual(
      expect.arrayContaining([FLUX_RELEASE, ...pinned]),
    );
  });

  test.each([
    [certificate("rotationPolicy: Always"), /^critical .*it belongs in spec.privateKey$/],
    [certificate("privateKey: {renewBefore: 1h}"), /^critical .*it belongs in spec$/],
    [certificate("privateKey: {algorithm: DSA}"), /^critical .*one of RSA, ECDSA/],
    [certificate("duration: 90d"), /^critical .*2160h/],
    [certificate("fromTheFuture: true"), /^warning .*unknown field$/],
    [route("routes: [], middlewares: [{name: a}]"), /^critical .*it belongs in spec.routes\[\]$/],
    [pool("addresses: [], autoassign: true"), /^critical .*did you mean autoAssign/],
    [pool("addresses: 10.0.0.0/28"), /^critical .*must be a list/],
    [repository("url: ssh://git.lan"), /^critical .*spec.interval: is required/],
    [repository("url: ssh://git.lan, interval: 1d"), /^critical .*a duration/],
    [release("interval: 1h"), /^critical .*chart, chartRef/],
    [resource("image.toolkit.fluxcd.io/v1alpha1", "ImageRepository")(""), /^warning image-reflector-/],
    [resource("image.toolkit.fluxcd.io/v1alpha1", "ImagePolicy")(""), /^warning image-reflector-/],
    [resource("image.toolkit.fluxcd.io/v1alpha1", "ImageUpdateAutomation")(""), /^warning image-automation-/],
    [provider("type: Slack"), /^critical /],
    [provider("type: pigeon"), /^warning /],
    [resource("cert-manager.io/v1alpha2", "Issuer")(""), /^warning .*it is in cert-manager.io\/v1$/],
    [resource("helm.toolkit.fluxcd.io/v2", "HelmRepository")(""), /^critical .*it is in source/],
    [resource("metallb.io/v1beta1", "IpAddressPool")(""), /^critical .*did you mean IPAddressPool/],
  ])("report %s", (yaml, expected) => expect(check(yaml)).toMatch(expected));

  test.each([
    route("routes: [{match: a, services: [{name: a, port: 80}, {name: b, port: web}]}], tls: null"),
    release("interval: '${INTERVAL}', chartRef: {kind: HelmChart, name: a}, values: {a: [{b: 1}]}"),
    `${pool("addresses: [], autoAssign: 'ENC[AES256_GCM,type:bool]'")}sops: {version: 3.9.0}`,
    resource("cilium.io/v1alpha1", "TracingPolicy")("a: b"),
  ])("accept %s", (yaml) => expect(check(yaml)).toBe(""));

  test("do not repeat a value that fails a pattern", () => {
    const manifests = read(repository("interval: 1h, url: me:hunter2@git.lan"));
    const found = JSON.stringify(diagnoseAmong([refusedObject], { manifests, others: [] }));
    expect(found).toContain("spec.url");
    expect(found).not.toContain("hunter2");
  });

  test("only warn of an unknown field that Argo CD applies", () => {
    const [appliedBy] = read(resource("argoproj.io/v1alpha1", "Application")(""));
    const manifests = read(certificate("size: 2048")).map((one) => Object.assign(one, { appliedBy }));
    expect(check("", { manifests })).toMatch(/^warning .*spec.privateKey$/);
  });

  test("cover a root that no app applies", () => {
    const roots = read(resource("kustomize.toolkit.fluxcd.io/v1", "Kustomization")("interval: 1h"));
    expect(check("", { roots })).toMatch(/^critical .*spec.prune: is required/);
  });
});

describe.each([10, 10_000])("a CRD in the repository with a description of %i characters", (length) => {
  const crd = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: ipaddresspools.metallb.io}
spec:
  group: metallb.io
  names: {kind: IPAddressPool}
  versions:
    - {name: v1alpha1, served: false, schema: {openAPIV3Schema: {type: object}}}
    - name: v1beta1
      served: true
      schema:
        openAPIV3Schema:
          description: ${"x".repeat(length)}
          type: object
          properties:
            spec:
              type: object
              required: [size, note]
              properties:
                size: {type: integer, default: 1, maximum: 8}
                note: {type: string, nullable: true, pattern: "^[[:alpha:]]+$"}
                host: {type: string, pattern: "^([a-z]+[.]?)+$"}
                weights: {type: object, additionalProperties: {type: integer}}
                extra: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {a: {type: string}}}
`;

  test.each([
    [pool("addresses: []"), /^critical .*addresses: unknown field$/],
    [pool("size: 9"), /^critical .*at most 8/],
    [pool("host: A"), /^critical .*must match/],
    [pool("weights: {a: b}"), /^critical .*an integer/],
    [pool("extra: {a: 1}"), /^critical .*a string/],
    [resource("metallb.io/v1alpha1", "IPAddressPool")(""), /^critical the CRD at a.yaml:2 has no/],
  ])("rejects %s", (yaml, expected) => expect(check(crd + yaml)).toMatch(expected));

  test.each(["note: null", "note: abc", "extra: {b: 1}"])("accepts %s", (spec) =>
    expect(check(crd + pool(spec))).toBe(""),
  );

  test("stops evaluating a pattern that backtracks", () => {
    expect(check(crd + pool(`host: ${"a".repeat(80)}/`))).toBe("");
  });

  test("is only an alternative if it may belong to another cluster", () => {
    expect(check(pool("size: 2") + pool("addresses: []"), { elsewhere: read(crd) })).toBe("");
  });
});
