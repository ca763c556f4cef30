import { describe, expect, it, test } from "vitest";
import { readYaml } from "../../manifests/read/objects/manifest.ts";
import { diagnose } from "../../../test/fixtures/examination/diagnose.ts";

/** Severity, rule and object of all that is found in a text. */
function found(yaml: string, more: Partial<Parameters<typeof diagnose>[0]> = {}): string[] {
  return diagnose({ ...readYaml(yaml, "a.yaml"), ...more }).map(
    ({ severity, disease, object }) => `${severity} ${disease}: ${object}`,
  );
}

/** A Deployment of one container. */
function pod(name: string, labels: string, container: string, spec = ""): string {
  return `---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name}, namespace: games }
spec:
  selector: { matchLabels: { ${labels} } }
  template:
    metadata: { labels: { ${labels} } }
    spec: { ${spec} containers: [{ name: ${name}, image: "registry.lan/${name}:1.2.3", ${container} }] }
`;
}

function service(name: string, spec: string): string {
  return `---\napiVersion: v1\nkind: Service\nmetadata: { name: ${name}, namespace: games }\nspec: { ${spec} }\n`;
}

const node = (runtime: string, kubelet = "v1.31.4") =>
  `---\napiVersion: v1\nkind: Node\nmetadata: { name: one }\nstatus: { nodeInfo: { containerRuntimeVersion: "${runtime}", kubeletVersion: "${kubelet}" } }\n`;

const gateway = (listener: string) => `---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: { name: outside, namespace: network }
spec: { gatewayClassName: traefik, listeners: [{ name: web, port: 80, protocol: HTTP, ${listener} }] }
`;

const route = (spec: string, kind = "HTTPRoute") =>
  `---\napiVersion: gateway.networking.k8s.io/v1\nkind: ${kind}\nmetadata: { name: chess, namespace: games }\nspec: { ${spec} }\n`;

const suspended = (labels: string) =>
  `apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: { name: games, namespace: flux-system, labels: { ${labels} } }\nspec: { suspend: true, path: ./clusters/home }\n`;

const sidecar = (policy: string) =>
  pod(
    "chess",
    "app: board",
    "ports: []",
    `initContainers: [{ name: proxy, image: "registry.lan/proxy:1.2.3", ${policy} ports: [{ name: web, containerPort: 80 }] }],`,
  ) + service("board", "selector: { app: board }, ports: [{ port: 80, targetPort: web }]");

const dns = (spec: string) =>
  pod("dns", "app: dns", "ports: [{ containerPort: 53 }]", `securityContext: { runAsUser: 1000${spec}`);

describe("a named target port", () => {
  const chess = pod("chess", "app: board, game: chess", "ports: [{ name: chess, containerPort: 4000 }]");
  const go = pod("go", "app: board, game: go", "ports: [{ name: go, containerPort: 4001 }]");

  it("is accepted if some of the selected pods have it", () => {
    const ports = "ports: [{ name: a, port: 1, targetPort: chess }, { name: b, port: 2, targetPort: go }]";
    expect(found(chess + go + service("board", `selector: { app: board }, ${ports}`))).toEqual([]);
  });

  it("is reported once for all pods if no container has it", () => {
    const lost = service("board", "selector: { app: board }, ports: [{ port: 1, targetPort: cards }]");
    expect(found(chess + go + lost)).toEqual(["critical service-target-port: Service games/board"]);
  });

  it("must have the Service's protocol", () => {
    const udp = "selector: { app: board }, ports: [{ port: 1, targetPort: chess, protocol: UDP }]";
    expect(found(chess + service("board", udp))).toEqual([
      "critical service-target-port: Service games/board",
    ]);
  });

  it("may belong to a sidecar", () => {
    expect(found(sidecar("restartPolicy: Always,"))).toEqual([]);
    expect(found(sidecar(""))).toEqual(["critical service-target-port: Service games/board"]);
  });
});

describe("a numeric target port", () => {
  const send = service("chess", "selector: { app: chess }, ports: [{ port: 80, targetPort: 3000 }]");

  it("is accepted if the pod declares no ports, and is a warning if it declares others", () => {
    expect(found(pod("chess", "app: chess", "") + send)).toEqual([]);
    expect(found(pod("chess", "app: chess", "ports: [{ containerPort: 4000 }]") + send)).toEqual([
      "warning service-target-port: Service games/chess",
    ]);
  });
});

test("an ExternalName Service needs no pods, and accepts every port", () => {
  const ingress = `---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: nas, namespace: games }
spec: { defaultBackend: { service: { name: nas, port: { number: 5000 } } } }
`;
  const nas = "type: ExternalName, externalName: nas.lan, selector: { app: nas }";
  expect(found(service("nas", nas) + ingress)).toEqual([]);
});

describe("a selector that matches no pods", () => {
  const chess = pod("chess", "app: chess", "");
  const lost = service("chess", "selector: { app: chess, tier: front }, ports: [{ port: 80 }]");
  const chart =
    "---\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: { name: pods, namespace: games }\nspec: { interval: 1h, chartRef: { kind: OCIRepository, name: pods } }\n";

  it("is reported if the workload with the Service's name has other labels", () => {
    expect(found(chess + lost)).toEqual(["critical service-pods: Service games/chess"]);
  });

  it("is not reported if a chart or another app may create the pods", () => {
    expect(found(chess + lost + chart)).toEqual([]);
    const { manifests } = readYaml(pod("front", "app: chess, tier: front", ""), "b.yaml");
    expect(found(chess + lost, { elsewhere: manifests })).toEqual([]);
  });
});

describe("a port below 1024 without root is reported only where the kernel forbids it", () => {
  it.each([
    ["in a pod's own network", dns(" },"), []],
    ["in its node's", dns(" }, hostNetwork: true,"), ["privileged-port"]],
    [
      "behind a sysctl",
      dns(', sysctls: [{ name: net.ipv4.ip_unprivileged_port_start, value: "1024" }] },'),
      ["privileged-port"],
    ],
    ["with containerd 1", dns(" },") + node("containerd://1.7.24"), ["privileged-port"]],
    ["with containerd 2", dns(" },") + node("containerd://2.1.5"), []],
    ["with k3s", dns(" },") + node("containerd://1.7.24-k3s1", "v1.31.4+k3s1"), []],
  ])("%s", (_, yaml, rules) => {
    const live = { at: new Date(0) };
    const names = diagnose({ ...readYaml(yaml, "a.yaml"), ...(yaml.includes("kind: Node") ? live : {}) });
    expect(names.map(({ disease }) => disease)).toEqual(rules);
  });
});

describe("the findings are as expected for a Gateway API route", () => {
  const all = "allowedRoutes: { namespaces: { from: All } }";
  const parent = "parentRefs: [{ name: outside, namespace: network }]";
  const chess =
    pod("chess", "app: chess", "") + service("chess", "selector: { app: chess }, ports: [{ port: 8080 }]");

  it.each([
    ["that all is well with", gateway(all), `${parent}, hostnames: [chess.example.org]`, []],
    [
      "to a port that its Service has not",
      "",
      "rules: [{ backendRefs: [{ name: chess, port: 80 }] }]",
      ["ingress-port"],
    ],
    [
      "whose Gateway takes none of its namespace",
      gateway("hostname: '*.example.org'"),
      parent,
      ["route-parent"],
    ],
    [
      "that forgets its Gateway's namespace",
      gateway(all),
      "parentRefs: [{ name: outside }]",
      ["route-parent"],
    ],
    [
      "to a listener that is not there",
      gateway(all),
      "parentRefs: [{ name: outside, namespace: network, sectionName: https }]",
      ["route-parent"],
    ],
    [
      "for a host that nobody listens for",
      gateway(`${all}, hostname: "*.example.org"`),
      `${parent}, hostnames: [chess.example.com]`,
      ["route-parent"],
    ],
    [
      "for a host that Flux fills in",
      gateway(`${all}, hostname: "*.\${DOMAIN}"`),
      `${parent}, hostnames: [chess.example.com]`,
      [],
    ],
    [
      "to another namespace without its leave",
      "",
      "rules: [{ backendRefs: [{ name: api, namespace: tools, port: 80 }] }]",
      ["ingress-port", "route-parent"],
    ],
  ])("%s", (_, parents, spec, rules) => {
    const names = diagnose(readYaml(chess + parents + route(spec), "a.yaml")).map(({ disease }) => disease);
    expect(names).toEqual(rules);
  });

  it("of kind GRPCRoute or TCPRoute with a wrong Service port", () => {
    const lost = "rules: [{ backendRefs: [{ name: chess, port: 80 }] }]";
    for (const kind of ["GRPCRoute", "TCPRoute"]) {
      expect(found(chess + route(lost, kind))).toEqual([`critical ingress-port: ${kind} games/chess`]);
    }
  });

  it("to another namespace, with and without a ReferenceGrant", () => {
    const grant = `---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: { name: games, namespace: tools }
spec:
  from: [{ group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: games }]
  to: [{ group: "", kind: Service }]
`;
    const api = service("api", "ports: [{ port: 80 }]").replace("namespace: games", "namespace: tools");
    const lent = route("rules: [{ backendRefs: [{ name: api, namespace: tools, port: 80 }] }]");
    expect(found(api + lent)).toEqual(["warning route-parent: HTTPRoute games/chess"]);
    expect(found(api + lent + grant)).toEqual([]);
  });
});

describe("the suggested command changes an object where it is defined", () => {
  it.each([
    ["in a file", suspended(""), undefined, "${EDITOR:-vi} +1 my/a.yaml"],
    [
      "in a cluster without GitOps",
      suspended(""),
      new Date(0),
      `kubectl -n flux-system patch kustomization games --type=merge -p '{"spec":{"suspend":false}}'`,
    ],
    [
      "in a cluster that Flux keeps",
      suspended(
        "kustomize.toolkit.fluxcd.io/name: games, kustomize.toolkit.fluxcd.io/namespace: flux-system",
      ),
      new Date(0),
      "git grep -n 'name: games' -- clusters/home",
    ],
  ])("%s", (_, yaml, at, command) => {
    const [one] = diagnose({ ...readYaml(yaml, "my/a.yaml"), ...(at === undefined ? {} : { at }) });
    expect(one?.command).toBe(command);
  });
});
