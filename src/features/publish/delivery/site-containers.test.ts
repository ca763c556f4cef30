import { expect, it } from "vitest";
import { findImage } from "../../../clients/git/edit/image-edit.ts";
import { findSiteContainers } from "./site-containers.ts";

const IMAGE = "registry.lan/notes";

const deployment = (container: string, { image = `${IMAGE}:7`, sidecar = "", name = "notes" } = {}) => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name} }
spec:
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      containers: [{ name: web, image: "${image}", ${container} }, ${sidecar}]
`;
const service = (ports: string, { app = "notes", metadata = "" } = {}) => `---
apiVersion: v1
kind: Service
metadata: { name: front, ${metadata} }
spec: { selector: { app: ${app} }, ports: [${ports}] }
`;

function findPorts(texts: Readonly<Record<string, string>>): readonly number[] {
  const files = Object.entries(texts).map(([path, text]) => ({ path, bytes: Buffer.from(text) }));
  const place = findImage(files, { name: IMAGE, isOurs: (name) => name === IMAGE });
  return [
    ...new Set(findSiteContainers({ place, files }).flatMap(({ uses }) => uses.map(({ port }) => port))),
  ];
}

const HTTP = "ports: [{ name: http, containerPort: 8080 }]";
const EXPORTER = "{ name: exporter, image: exporter, ports: [{ name: metrics, containerPort: 9113 }] }";

it.each([
  ["the container's port", deployment("ports: [{ containerPort: 3000 }]"), [3000]],
  ["a target port", deployment(HTTP) + service("{ port: 80, targetPort: 8000 }"), [8080, 8000]],
  ["a Service's port without a target", deployment("") + service("{ port: 80 }"), [80]],
  ["a named target", deployment(HTTP) + service("{ port: 80, targetPort: http }"), [8080]],
  ["a probe's port", deployment(`${HTTP}, livenessProbe: { httpGet: { port: 81 } }`), [8080, 81]],
  ["no UDP port", deployment(HTTP) + service("{ port: 443, protocol: UDP }"), [8080]],
  ["no port of another application", deployment(HTTP) + service("{ port: 80 }", { app: "wiki" }), [8080]],
  [
    "no port of a sidecar",
    deployment(HTTP, { sidecar: EXPORTER }) +
      service("{ port: 9113 }, { port: 1, targetPort: metrics }, { port: 80 }"),
    [8080, 80],
  ],
])("finds %s", (_what, text, ports) => {
  expect(findPorts({ "apps/notes.yaml": text })).toEqual(ports);
});

it("finds a Service in another folder, but not one of another namespace", () => {
  expect(
    findPorts({
      "apps/notes.yaml": deployment("").replace("name: notes", "name: notes, namespace: web"),
      "network/web.yaml": service("{ port: 80 }", { metadata: "namespace: web" }),
      "network/staging.yaml": service("{ port: 81 }", { metadata: "namespace: staging" }),
    }),
  ).toEqual([80]);
});

it("finds a Service that does not repeat the Deployment's name, unless it is beside another workload", () => {
  expect(
    findPorts({
      "apps/notes.yaml": deployment("").replace("name: notes", "name: journal"),
      "network/web.yaml": service("{ port: 80 }"),
      "wiki/web.yaml": service("{ port: 81 }"),
      "wiki/pods.yaml": deployment("", { image: "wiki" }),
    }),
  ).toEqual([80]);
});

it("follows a Kustomization that renames the image to its bases and patch files", () => {
  expect(
    findPorts({
      "base/kustomization.yaml": "resources: [all.yaml]",
      "base/all.yaml": deployment("", { image: "nginx" }) + service("{ port: 80 }"),
      "other/all.yaml": deployment("ports: [{ containerPort: 81 }]", { image: "nginx", name: "other" }),
      "live/probe.yaml": deployment("readinessProbe: { tcpSocket: { port: 82 } }", { image: "" }),
      "live/kustomization.yaml": `resources: [../base]
patches: [{ path: probe.yaml }]
images: [{ name: nginx, newName: ${IMAGE}, newTag: "7" }]`,
    }),
  ).toEqual([82, 80]);
});
