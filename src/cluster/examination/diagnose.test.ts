import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, test } from "vitest";
import { readYaml } from "../../manifests/read/objects/manifest.ts";
import { readPath } from "../../manifests/read/repository/read.ts";
import { diagnose } from "../../../test/fixtures/examination/diagnose.ts";

/** What a doctor finds in that YAML: rule and object. */
function found(yaml: string): string[] {
  return diagnose(readYaml(yaml, "blog.yaml")).map(({ disease, object }) => `${disease}: ${object}`);
}

interface Blog {
  readonly targetPort?: string | number;
  readonly containerPort?: number;
  readonly image?: string;
  readonly security?: string;
  readonly ingressPort?: number;
}

/** A blog: a Deployment, its Service and its Ingress. */
function blog({
  targetPort = 8080,
  containerPort = 8080,
  image = "tazzo/tazlab.net:blog-8c945ac",
  security = "{ runAsNonRoot: true }",
  ingressPort = 80,
}: Blog = {}): string {
  return `
apiVersion: apps/v1
kind: Deployment
metadata: { name: hugo-blog, namespace: blog }
spec:
  selector: { matchLabels: { app: hugo-blog } }
  template:
    metadata: { labels: { app: hugo-blog } }
    spec:
      securityContext: ${security}
      containers:
        - name: nginx
          image: ${image}
          ports: [{ name: http, containerPort: ${containerPort} }]
---
apiVersion: v1
kind: Service
metadata: { name: hugo-blog, namespace: blog }
spec:
  selector: { app: hugo-blog }
  ports: [{ name: http, port: 80, targetPort: ${targetPort} }]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: hugo-blog, namespace: blog }
spec:
  rules:
    - host: blog.tazlab.net
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: hugo-blog, port: { number: ${ingressPort} } } }
`;
}

/** The same in the network of its node. */
function onHost(yaml: string): string {
  return yaml.replace("      containers:", "      hostNetwork: true\n      containers:");
}

describe("a correct manifest has no findings", () => {
  it.each([
    ["as it should be", blog()],
    ["a port by its name", blog({ targetPort: "http" })],
    ["root may listen on 80", blog({ targetPort: 80, containerPort: 80, security: "{}" })],
    ["and so may everybody else in a pod's own network", blog({ targetPort: 80, containerPort: 80 })],
    ["an image by its digest", blog({ image: `nginx:stable@sha256:${"a".repeat(64)}` })],
    ["a registry with a port", blog({ image: "registry.lan:5000/tazlab/blog:blog-8c945ac" })],
  ])("%s", (_, yaml) => expect(found(yaml)).toEqual([]));
});

describe("a faulty manifest is reported with the right rule and object", () => {
  it.each([
    ["service-target-port: Service blog/hugo-blog", blog({ targetPort: 8000 })],
    ["service-target-port: Service blog/hugo-blog", blog({ targetPort: "web" })],
    ["ingress-port: Ingress blog/hugo-blog", blog({ ingressPort: 8080 })],
    [
      "privileged-port: Deployment blog/hugo-blog",
      onHost(blog({ targetPort: 80, containerPort: 80, security: "{ runAsUser: 101 }" })),
    ],
    ["static-tag: Deployment blog/hugo-blog", blog({ image: "nginx" })],
    ["static-tag: Deployment blog/hugo-blog", blog({ image: "tazzo/tazlab.net:latest" })],
    ["static-tag: Deployment blog/hugo-blog", blog({ image: "registry.lan:5000/blog:main" })],
  ])("%s", (name, yaml) => expect(found(yaml)).toEqual([name]));

  it("an Ingress that refers to a missing Service", () => {
    expect(found(blog().replace("name: hugo-blog, port:", "name: old-blog, port:"))).toEqual([
      "ingress-port: Ingress blog/hugo-blog",
    ]);
  });

  it("a missing Service is not reported if a Helm chart in its namespace may create it", () => {
    const lost = blog().replace("name: hugo-blog, port:", "name: grafana, port:");
    const release = (namespace: string) =>
      `${lost}---\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: { name: grafana, namespace: flux-system }\nspec: { interval: 1h, chartRef: { kind: OCIRepository, name: grafana }, targetNamespace: ${namespace} }\n`;
    expect(found(release("blog"))).toEqual([]);
    expect(found(release("monitoring"))).toEqual(["ingress-port: Ingress blog/hugo-blog"]);
    const [one] = diagnose(readYaml(lost, "blog.yaml"));
    expect(one?.severity).toBe("warning");
    const [live] = diagnose({ ...readYaml(lost, "blog.yaml"), at: new Date(0) });
    expect(live?.severity).toBe("critical");
  });

  it("a custom Traefik that listens below port 1024 on the host network without root", () => {
    const traefik = blog({ image: "traefik:v3.6.12" }).replace(
      "ports: [{ name: http, containerPort: 8080 }]",
      'args: ["--entrypoints.web.address=:80", "--entrypoints.websecure.address=:8443"]\n          ports: [{ name: http, containerPort: 8080 }]',
    );
    expect(found(traefik)).toEqual([]);
    expect(found(onHost(traefik))).toEqual(["entry-point-port: Deployment blog/hugo-blog"]);
  });
});

test("a wrong port is reported with the file and line of both the Service and the container", () => {
  const [first] = diagnose(readYaml(blog({ targetPort: 8000 }), "blog.yaml"));
  expect(first).toMatchObject({
    severity: "warning",
    message: "port 80 goes to target port 8000, which Deployment hugo-blog does not declare",
    evidence: ["blog.yaml:16: port 80, targetPort 8000", "blog.yaml:2: container ports http 8080"],
    fix: "set targetPort of that port to http, unless the container listens there without declaring it",
  });
});

/** A main.tf with the lines of its entry point. */
function values(web: string): string {
  return `resource "helm_release" "traefik" {
  chart  = "traefik"
  values = [<<-EOT
    ports:
      web:
        ${web}
      websecure:
        exposedPort: 443
        port: 8443
  EOT
  ]
}
`;
}

describe("Traefik's Helm values in main.tf", () => {
  it.each([
    [
      "port: 80\n        exposedPort: 8000",
      "port and exposedPort are swapped: port 80 is inside the pod, and exposedPort 8000 is outside",
    ],
  ])("%s", async (web, message) => {
    const folder = await mkdtemp(join(tmpdir(), "castle-doctor-"));
    try {
      await writeFile(join(folder, "main.tf"), values(web));
      const found = (await readPath(folder, folder)).charts.flatMap(diagnose);
      expect(found.map((one) => one.message)).toEqual([message]);
      expect(found[0]?.evidence[0]).toContain("main.tf:4: ports.web.port 80");
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it("have no findings once the ports are corrected", async () => {
    const folder = await mkdtemp(join(tmpdir(), "castle-doctor-"));
    try {
      await writeFile(join(folder, "main.tf"), values("exposedPort: 80\n        port: 8000"));
      expect((await readPath(folder, folder)).charts.flatMap(diagnose)).toEqual([]);
    } finally {
      await rm(folder, { recursive: true });
    }
  });
});

/** A HelmRelease with these values. */
function release(values: string): string {
  return `apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: { name: web }\nspec: { interval: 1h, chartRef: { kind: OCIRepository, name: web }, values: ${values} }\n`;
}

describe("a moving tag is reported in Helm values", () => {
  it.each([
    ["image: { repository: nginx, tag: latest }", "image"],
    ["image: { repository: nginx, tag: 1.27 }", "image"],
    ["controller: { image: { repository: nginx, tag: stable } }", "controller.image"],
    [release("{ image: { tag: main } }"), "image"],
  ])("%s", (yaml, path) => expect(found(yaml)).toEqual([`static-tag: Helm values, ${path}`]));

  it.each([
    "image: { repository: nginx, tag: 1.27.3 }",
    'image: { repository: nginx, tag: "" }',
    `image: { repository: nginx, tag: stable, digest: "sha256:${"a".repeat(64)}" }`,
    release("{ image: { tag: v3.6.12 } }"),
  ])("but not in %s", (yaml) => expect(found(yaml)).toEqual([]));
});

describe("Traefik's values are accepted if they allow ports below 1024 on the host network", () => {
  it.each([
    ["as root", "podSecurityContext: { runAsUser: 0, runAsNonRoot: false }"],
    ["by a capability", "securityContext: { capabilities: { drop: [ALL], add: [NET_BIND_SERVICE] } }"],
  ])("%s", (_, security) => {
    const low = "hostNetwork: true\nports: { web: { port: 80, exposedPort: 80 } }\n";
    expect(found(low)).toEqual(["entry-point-port: Helm values, ports.web"]);
    expect(found(low.replace("true", "false"))).toEqual([]);
    expect(found(`${low}${security}\n`)).toEqual([]);
  });
});

test.each(["<<'EOF'", '<<"EOF" | kubectl apply -f -', "<<EOF | kubectl apply -f -", "<<-EOF > blog.yaml"])(
  "manifests are read from a script's here-document that starts with %s",
  async (opening) => {
    const folder = await mkdtemp(join(tmpdir(), "castle-doctor-"));
    try {
      await writeFile(
        join(folder, "apply.sh"),
        `grep blog <<< "$HOSTS"\ncat ${opening}\n${blog({ targetPort: 8000 })}EOF\n`,
      );
      expect((await readPath(folder, folder)).charts.flatMap(diagnose).map(({ disease }) => disease)).toEqual(
        ["service-target-port"],
      );
    } finally {
      await rm(folder, { recursive: true });
    }
  },
);
