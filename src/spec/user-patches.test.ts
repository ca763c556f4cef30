import { describe, expect, test } from "vitest";
import { Secret } from "../support/secret.ts";
import { editVersions } from "./edit/versions-edit.ts";
import { formatProblems } from "./problem-text.ts";
import { parseSpec } from "./parse.ts";
import { warnings } from "./warnings.ts";

const LAB = "castle: home\nhypervisor: lab\n";
const SPEC = `${LAB}talos: { patches: ["@./p.yaml"] }\n`;

function parse(patch: string, spec = SPEC) {
  const file = { bytes: Buffer.from(patch), text: new Secret(patch), encrypted: false };
  const parsed = parseSpec(spec, "site/castle.yaml", new Map([["p.yaml", file]]));
  if ("problems" in parsed) throw new Error(formatProblems(parsed.problems, spec));
  return parsed.castle;
}

const read = (patch: string, spec = SPEC) => parse(patch, spec).talos.patches.map(({ content }) => content);

describe("a patch file", () => {
  test("gives one patch for each document that is not empty", () => {
    const origin = { path: ["talos", "patches", 0], file: "p.yaml" };
    expect(
      parse("---\n# none\n---\ndebug: true\n---\n{ op: remove, path: /debug }\n---\n{}\n---\n").talos.patches,
    ).toEqual([
      { content: { debug: true }, origin: { ...origin, line: 4 } },
      { content: [{ op: "remove", path: "/debug" }], origin: { ...origin, line: 6 } },
    ]);
  });

  test.each([
    ["permissions: 0644", { permissions: 420 }],
    ["permissions: 0o644", { permissions: 420 }],
    ["a: { $$patch: delete }", { a: { $patch: "delete" } }],
    ["auto: off", { auto: "off" }],
    ["labels: { v: 1.10, mode: 007, a: True }", { labels: { v: "1.10", mode: "007", a: "True" } }],
    ["sysctls: { max: 18446744073692774399 }", { sysctls: { max: "18446744073692774399" } }],
    ["extraConfig: { factor: 0.90 }", { extraConfig: { factor: 0.9 } }],
    ["config: { auth: { password: 0123 } }", { config: { auth: { password: "0123" } } }],
    ["a: &a { b: 1 }\nc: { <<: *a }", { a: { b: 1 }, c: { b: 1 } }],
    ["content: echo ${HOME}", { content: "echo ${HOME}" }],
  ])("is read as Talos reads it: %s", (text, content) => {
    expect(read(text)).toMatchObject([content]);
  });

  test.each([
    ["a: hunter2\nb: {{ .Name }}", /site\/p.yaml:2:\d+: \{\{ .Name \}\} is a template placeholder/],
    ["a: 1\nb: { c: ${TOKEN} }", /p.yaml:2:\d+: \$\{TOKEN\} is a template/],
    ["a: 1\nb: *hunter2", /p.yaml:2:4: this alias/],
    ["a: !hunter2", /p.yaml:1:4: the YAML cannot be read/],
    ["a: hunter2\na: 2", /p.yaml:2:1: .*duplicate key/],
    ["a:\u00A0hunter2\nb: 1", /no-break space/],
    ["```yaml\na: 1\n```", /Markdown fence/],
    ["hunter2", /is a single value/],
    ["- { op: add, path: machine, value: hunter2 }", /operation 1 has no valid path/],
    ["- { op: add, path: /machine }", /no valid value/],
  ])("has problems that quote no value: %s", (text, message) => {
    expect(() => parse(text)).toThrow(message);
    expect(() => parse(text)).not.toThrow(/hunter2|hypervisor/);
  });

  test.each([
    ["machine:\n  env:\n    KEY: ${var.token}", ["machine.env.KEY in p.yaml contains ${var.token}"]],
    ["machine: { files: [{ permissions: 644 }] }", ["is read as a decimal number"]],
    ['machine: { files: [{ permissions: 0644, content: "${HOME}" }] }', []],
  ])("gets warnings for likely mistakes only: %s", (text, messages) => {
    expect(warnings(parse(text))).toMatchObject(
      messages.map((part) => ({ message: expect.stringContaining(part) })),
    );
  });

  test("stays in an edited spec", () => {
    const { files, talos } = parse("debug: true");
    expect(editVersions(SPEC, "castle.yaml", { talos: talos.version }, files).castle.talos).toEqual(talos);
  });

  test("needs an @, because other strings are YAML", () => {
    expect(() => parse("", SPEC.replace("@", ""))).toThrow('write "@./p.yaml"');
    expect(read("", SPEC.replace("@./p.yaml", "debug: true"))).toEqual([{ debug: true }]);
  });
});

const document = (kind: string, rest: string) => `{ apiVersion: v1alpha1, kind: ${kind}, ${rest} }`;
const NO_CNI = "cluster: { network: { cni: { name: none } } }";

describe("facts from patches", () => {
  test.each([
    [NO_CNI, { cni: "none", kubeProxy: true, coreDns: true }],
    ["- { op: add, path: /cluster/network/cni, value: { name: custom } }", { cni: "none" }],
    [document("KubeFlannelCNIConfig", "$patch: delete"), { cni: "none" }],
    [`${NO_CNI}\n---\n- { op: remove, path: /cluster/network/cni }`, { cni: "flannel" }],
    ["cluster: { proxy: { disabled: yes } }\n---\ncluster: { proxy: { mode: ipvs } }", { kubeProxy: false }],
    [document("KubeProxyConfig", "enabled: false"), { kubeProxy: false }],
    [document("KubeCoreDNSConfig", "enabled: false"), { coreDns: false }],
  ])("%s", (patch, network) => {
    expect(parse(patch).network).toMatchObject(network);
  });

  test.each([
    "cluster: { allowSchedulingOnControlPlanes: true }",
    "- { op: add, path: /cluster/allowSchedulingOnMasters, value: true }",
    document("KubeNodeConfig", "taints: { node-role.kubernetes.io/control-plane: { $patch: delete } }"),
  ])("%s", (patch) => {
    const castle = parse(
      patch,
      `${LAB}nodes: { workers: { count: 0 }, patches: { home-cp-2: ["@p.yaml"] } }`,
    );
    expect(castle.nodes.map(({ workloads }) => workloads)).toEqual([false, true, false]);
    expect(warnings(castle).map(({ id }) => id)).not.toContain("no-workers");
    expect(() => parse(patch, `${SPEC}nodes: { controlPlanes: { workloads: false } }`)).toThrow(
      "workloads is false",
    );
  });

  test("must fit network.cni", () => {
    expect(parse(NO_CNI, `${SPEC}network: { cni: cilium }`).network.cni).toBe("cilium");
    expect(() => parse(NO_CNI, `${SPEC}network: { cni: flannel }`)).toThrow(
      /network.cni is flannel.*1 error/s,
    );
  });

  test("move the pods out of the nodes' network", () => {
    const spec = `${SPEC}network: { cidr: 10.244.0.0/24 }`;
    expect(() => parse("", spec)).toThrow("overlaps");
    expect(() => parse(document("KubeNetworkConfig", "podSubnets: [172.20.0.0/16]"), spec)).not.toThrow();
  });
});
