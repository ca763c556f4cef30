import { expect, test } from "vitest";
import { compareConfigs, listRestartedComponents, needsReboot } from "./config-diff.ts";

const findDifferingPaths = (one: string, other: string) => compareConfigs(one, other).map(({ path }) => path);

const active = `
machine:
  token: very-secret
  kubelet: {extraConfig: {httpCheckFrequency: 20s}}
cluster:
  etcd: {subnets: [10.0.0.0/8]}
`;

test("configurations that differ only in key order and quoting have no differences", () => {
  const same = `
cluster: {"etcd": {"subnets": ["10.0.0.0/8"]}}
machine:
  kubelet:
    extraConfig:
      httpCheckFrequency: "20s"
  token: 'very-secret'
`;
  expect(findDifferingPaths(active, same)).toEqual([]);
});

test("the diff lists the paths that were changed, added or removed", () => {
  const wanted = `
machine:
  token: other-secret
  kubelet: {extraConfig: {}}
  sysctls: {net.ipv4.ip_forward: "1"}
cluster:
  etcd: {subnets: [10.0.0.0/8, 10.1.0.0/16]}
`;
  const paths = findDifferingPaths(active, wanted);
  expect(paths).toEqual([
    "cluster.etcd.subnets",
    "machine.kubelet.extraConfig.httpCheckFrequency",
    "machine.sysctls.net.ipv4.ip_forward",
    "machine.token",
  ]);
});

test("additional documents appear in the diff under their kind", () => {
  const more = `${active}---\napiVersion: v1alpha1\nkind: WatchdogTimerConfig\ntimeout: 1m\n`;
  expect(findDifferingPaths(active, more)).toEqual(["WatchdogTimerConfig"]);
  expect(findDifferingPaths(more, more.replace("1m", "2m"))).toEqual(["WatchdogTimerConfig.timeout"]);
});

test("shows the old and the new value", () => {
  expect(
    compareConfigs(
      "machine: {time: {servers: [a]}}",
      "machine: {time: {servers: [b]}, nodeLabels: {wing: north}}",
    ),
  ).toEqual([
    { path: "machine.nodeLabels.wing", from: "(none)", to: '"north"' },
    { path: "machine.time.servers", from: '["a"]', to: '["b"]' },
  ]);
});

test.each([
  "machine: {token: s3cr3t}",
  "machine: {registries: {config: {ghcr.io: {auth: {password: s3cr3t}}}}}",
  "machine: {registries: {mirrors: {ghcr.io: {endpoints: ['https://me:s3cr3t@mirror.lan']}}}}",
  "machine: {files: [{path: /var/a, content: s3cr3t}]}",
  "machine: {env: {https_proxy: s3cr3t}}",
  "machine: {network: {interfaces: [{wireguard: {privateKey: s3cr3t}}]}}",
  "cluster: {apiServer: {extraArgs: {oidc-client-secret: s3cr3t}}}",
  "cluster: {inlineManifests: [{contents: s3cr3t}]}",
  "machine: {}\n---\nkind: ExtensionServiceConfig\nname: tailscale\nenvironment: [A=s3cr3t]",
  "machine: {settingOfTheFuture: s3cr3t}",
])("hides the value of %j", (config) => {
  const both = [...compareConfigs("machine: {}", config), ...compareConfigs(config, "")];
  expect(both.length).toBeGreaterThan(1);
  expect(JSON.stringify(both)).not.toContain("s3cr3t");
});

test.each([
  ["machine.network.nameservers", "v1.14.1", false],
  ["cluster.apiServer.extraArgs.v", "v1.11.5", false],
  ["machine.registries.config.ghcr.io.auth.password", "v1.14.1", false],
  ["machine.registries.config.ghcr.io.auth.password", "v1.13.9", true],
  ["machine.files", "v1.14.1", true],
  ["cluster.etcd.extraArgs.listen-metrics-urls", "v1.14.1", true],
  ["machine.settingOfTheFuture", "v1.14.1", true],
  ["FutureConfig/one", "v1.14.1", true],
])("%s on %s needs a reboot: %s", (path, talos, expected) => {
  expect(needsReboot(path, talos)).toBe(expected);
});

const CONTROL_PLANE = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

test.each([
  ["machine.nodeLabels.wing", []],
  ["cluster.proxy.mode", []],
  ["KubeNodeConfig.labels.wing", []],
  ["machine.kubelet.extraConfig.maxPods", ["kubelet"]],
  ["KubeletConfig.config.maxPods", ["kubelet"]],
  ["cluster.apiServer.extraArgs.v", ["kube-apiserver"]],
  ["KubeAdmissionControlConfig/PodSecurity", ["kube-apiserver"]],
  ["cluster.controllerManager.extraArgs.v", ["kube-controller-manager"]],
  ["KubeSchedulerConfig.extraArgs.v", ["kube-scheduler"]],
  ["cluster.apiServer.certSANs", CONTROL_PLANE],
  ["cluster.acceptedCAs", ["kubelet", ...CONTROL_PLANE]],
])("%s restarts %j, and on a worker at most the kubelet", (path, components) => {
  expect(listRestartedComponents([path], "controlplane")).toEqual(components);
  expect(listRestartedComponents([path], "worker")).toEqual(components.filter((name) => name === "kubelet"));
});

test("hides the values of encrypted patches in settings that are public otherwise", () => {
  const active = "machine: { nodeLabels: { a: old, b: gone, c: x } }";
  expect(compareConfigs(active, "machine: { nodeLabels: { a: new, c: z } }", ["new"])).toMatchObject([
    { from: "(hidden)", to: "(hidden)" },
    { from: "(hidden)", to: "(none)" },
    { from: '"x"', to: '"z"' },
  ]);
});
