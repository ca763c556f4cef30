import { expect, test } from "vitest";
import { Secret } from "../support/secret.ts";
import { parseSpec } from "./parse.ts";

const OBJECT = "{ apiVersion: v1, kind: ConfigMap, metadata: { name: a }, data: { b: c } }";

function parse(network: string, text = "", more = "") {
  const files = new Map([["a.yaml", { bytes: Buffer.from(text), text: new Secret(text), encrypted: true }]]);
  return parseSpec(`castle: home\nhypervisor: lab\nnetwork: { ${network} }\n${more}`, "castle.yaml", files);
}

test("values record that their file is encrypted", () => {
  expect(parse('cni: cilium, cilium: { values: "@a.yaml" }', "MTU: 1400")).toMatchObject({
    castle: { network: { kubeProxy: false, cilium: { values: { MTU: 1400 }, encrypted: true } } },
  });
});

test("manifests come from documents and lists, also if a patch turns flannel off", () => {
  const patch = "talos: { patches: [{ cluster: { network: { cni: { name: none } } } }] }";
  const file = `${OBJECT}\n---\n---\n{ kind: List, items: [${OBJECT}] }`;
  expect(parse(`bootstrap: { manifests: ["@a.yaml", ${OBJECT}] }`, file, patch)).toMatchObject({
    castle: {
      network: { bootstrap: { manifests: Array.from({ length: 3 }, () => ({ data: { b: "c" } })) } },
    },
  });
});

test.each([
  ["cilium: {}", "", "no effect with cni: flannel"],
  ["cni: cilium, bootstrap: { chart: { name: a, path: a } }", "", "no effect with cni: cilium"],
  ["cni: cilium, cilium: { values: { kubeProxyReplacement: false } }", "", "no kube-proxy"],
  ['cni: cilium, cilium: { values: "@a.yaml" }', OBJECT, "not a single mapping of Helm values"],
  [
    "cni: none, bootstrap: { chart: { name: a, repository: oci://registry.lan } }",
    "",
    "repository and version",
  ],
  ['cni: none, bootstrap: { manifests: ["@a.yaml"] }', "resources: []", "not a Kubernetes object"],
])("%s is refused", (network, file, message) => {
  expect(parse(network, file)).toMatchObject({ problems: [{ message: expect.stringContaining(message) }] });
});
