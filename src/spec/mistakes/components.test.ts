import { describe, expect, it } from "vitest";
import { type Additions, listMistakes } from "../../../test/fixtures/mistakes.ts";

const flags = (section: string, args: string) => ({
  patches: `{ cluster: { ${section}: { extraArgs: { ${args} } } } }`,
});
const gates = (list: string, section = "apiServer") => flags(section, `feature-gates: "${list}"`);
const kubelet = (fields: string) => ({ patches: `{ machine: { kubelet: { extraConfig: { ${fields} } } } }` });

describe("feature gates and flags", () => {
  it.each<[Additions, RegExp]>([
    [
      gates("WatchList=true, AppArmor=true", "scheduler"),
      /^error: .*kube-scheduler .*1\.33 removed the feature gate AppArmor/,
    ],
    [
      gates("watchlist=true", "controllerManager"),
      /^error: .*not a feature gate \| did you mean WatchList\?/,
    ],
    [gates("SidecarContainers=false", "proxy"), /^error: .*kube-proxy .*SidecarContainers is locked to true/],
    [gates("WatchList"), /^error: .*no true or false for WatchList/],
    [gates("WatchList=yes"), /^error: .*no true or false/],
    [
      gates("UserNamespacesHostNetworkSupport=true,NodeDeclaredFeatures=false"),
      /^error: .*NodeDeclaredFeatures is off, but needed by .*UserNamespacesHostNetworkSupport/,
    ],
    [
      { ...gates("UserNamespacesHostNetworkSupport=true"), kubernetes: "v1.34.4" },
      /^error: .*needs Kubernetes 1\.35/,
    ],
    [
      { ...gates("UserNamespacesHostNetworkSupport=true"), kubernetes: "v1.34.99" },
      /^warning: .*needs Kubernetes 1\.35/,
    ],
    [kubelet("featureGates: { CPUManager: true }"), /^error: kubelet v1\.36\.8 .*CPUManager/],
    [
      {
        workers:
          "patches: [[{ op: add, path: /machine/kubelet/extraArgs, value: { feature_gates: CPUManager=true } }]]",
      },
      /^error: on attic-worker-1, kubelet .*CPUManager/,
    ],
    [
      {
        patches:
          "{ apiVersion: v1alpha1, kind: KubeAPIServerConfig, extraArgs: { feature-gates: [WatchList=true, AppArmor=true] } }",
      },
      /^error: on attic-cp-1 and 2 more, .*AppArmor/,
    ],
    [
      {
        patches:
          "{ apiVersion: v1alpha1, kind: KubeProxyConfig, config: { featureGates: { AppArmor: true } } }",
      },
      /^error: .*kube-proxy .*AppArmor/,
    ],
    [flags("apiServer", "cloud-provider: external"), /^error: .*1\.33 removed the flag --cloud-provider/],
    [flags("apiServer", "--event-ttl: 2h"), /^error: .*not the name of a flag .* such as event-ttl$/],
    [
      { patches: "{ machine: { kubelet: { extraArgs: { maxPods: '200' } } } }" },
      /^error: .*such as max-pods$/,
    ],
    [
      flags("apiServer", "oidc-issuer-uri: a"),
      /^error: .*no flag --oidc-issuer-uri \| did you mean oidc-issuer-url\?/,
    ],
    [
      flags("scheduler", "terminated-pod-gc-threshold: '9'"),
      /^error: .*a flag of kube-controller-manager \(/,
    ],
    [flags("proxy", "metrics-address: a"), /^error: .*kube-proxy .*did you mean metrics-bind-address\?/],
    [flags("apiServer", "'event-ttl 2h': ''"), /^error: .*event-ttl with a space is not the name/],
    [
      {
        patches:
          "{ apiVersion: v1alpha1, kind: KubeletConfig, extraArgs: { rotate-server-certificate: 'true' } }",
      },
      /^error: kubelet .*did you mean rotate-server-certificates\?/,
    ],
    [
      { ...flags("apiServer", "emulated-version: '1.30'"), kubernetes: "v1.30.3", talos: "version: v1.12.6" },
      /^error: .*--emulated-version needs Kubernetes 1\.31/,
    ],
    [{ ...flags("apiServer", "backported: a"), kubernetes: "v1.36.99" }, /^warning: .*may not start/],
    [
      { patches: "{ cluster: { scheduler: { image: 'registry.lan/own:3', extraArgs: { own-flag: a } } } }" },
      /^warning: .*may not start/,
    ],
    [
      flags("etcd", "quota-backend-byte: '1'"),
      /^error: .*etcd v3\.7 does not start.*did you mean quota-backend-bytes\?/,
    ],
    [flags("etcd", "election_timeout: '5000'"), /^error: .*such as election-timeout$/],
    [
      flags("etcd", "experimental-compaction-batch-limit: '9'"),
      /^error: .*etcd 3\.7 removed .*rename it to compaction-batch-limit$/,
    ],
    [
      { ...flags("etcd", "backported: a"), talos: "version: v1.14.9" },
      /^warning: .*etcd v3\.7 may not start/,
    ],
    [
      { ...flags("etcd", "feature-gates: A=true"), talos: "version: v1.10.5", kubernetes: "v1.33.4" },
      /^error: .*needs etcd 3\.6/,
    ],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    gates("kube:WatchList=T,AllBeta=true,WatchListClient=false,ContextualLogging=1,"),
    gates("SidecarContainers=true"),
    { ...gates("AppArmor=true"), kubernetes: "v1.32.13" },
    { ...gates("AppArmor=true", "proxy"), network: "cni: cilium" },
    { workers: `patches: [${gates("AppArmor=true").patches}]` },
    { patches: `${gates("AppArmor=true").patches}, ${gates("WatchList=true").patches}` },
    {
      patches: `${gates("AppArmor=true").patches}, [{ op: remove, path: /cluster/apiServer/extraArgs/feature-gates }]`,
    },
    {
      patches: `${kubelet("featureGates: { CPUManager: true }").patches}, ${kubelet("featureGates: { $patch: delete }").patches}`,
    },
    {
      patches:
        "{ cluster: { scheduler: { image: 'kube-scheduler:v1.32.13', extraArgs: { feature-gates: AppArmor=true } } } }",
    },
    flags("etcd", "feature-gates: InitialCorruptCheck=true"),
    // Hidden or deprecated.
    flags(
      "apiServer",
      "apiserver-count: '3', default-watch-cache-size: '9', audit-log-batch-max-size: '9', v: '2'",
    ),
    flags("controllerManager", "node-sync-period: 1s, concurrent_rc_syncs: '2', bind_address: 0.0.0.0"),
    flags("apiServer", "'runtime-config=api/all': 'true'"),
    { ...flags("etcd", "experimental-compaction-batch-limit: '9'"), talos: "version: v1.13.9" },
    { patches: "{ cluster: { etcd: { image: 'etcd:v3.5.21', extraArgs: { enable-v2: 'false' } } } }" },
    // No data for these versions.
    { patches: "{ cluster: { etcd: { image: 'registry.lan/etcd:own', extraArgs: { own-flag: a } } } }" },
    { ...flags("etcd", "future-flag: a"), talos: "version: v1.15.0" },
    { ...flags("apiServer", "future-flag: a"), talos: "version: v1.15.0", kubernetes: "v1.38.0" },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});

describe("the kubelet's configuration", () => {
  it.each<[Additions, RegExp]>([
    [kubelet("serializeImagePulls: 'false'"), /^error: .*serializeImagePulls must be true or false/],
    [kubelet("podPidsLimit: 1.5"), /^error: .*podPidsLimit must be a whole number/],
    [kubelet("MaxPods: 200"), /^error: .*not a field .*did you mean maxPods\?/],
    [kubelet("image-gc-high-threshold-percent: 90"), /did you mean imageGCHighThresholdPercent\?/],
    [kubelet("logging: { verbose: 2 }"), /^error: .*logging\.verbose is not a field/],
    [kubelet("systemReserved: { cpu: 1 }"), /^error: .*systemReserved\.cpu must be a string/],
    [kubelet("kubeReserved: { memory: 1GB }"), /^error: .*kubeReserved\.memory must be a quantity/],
    [kubelet("imageMaximumGCAge: 7d"), /^error: .*imageMaximumGCAge must be a duration/],
    [kubelet("allowedUnsafeSysctls: net.*"), /^error: .*must be a list/],
    [
      kubelet("featureGates: { WatchList: 'true' }"),
      /^error: .*featureGates\.WatchList must be true or false/,
    ],
    [kubelet("cpuManagerPolicy: Static"), /^error: .*must be one of none, static/],
    [kubelet("imageGCHighThresholdPercent: 70"), /^error: .*low threshold at or above the high one/],
    [kubelet("shutdownGracePeriodCriticalPods: 1m"), /^error: .*critical pods more time/],
    [kubelet("evictionSoft: { memory.available: 1Gi }"), /^error: .*no entry in evictionSoftGracePeriod/],
    [kubelet("evictionHard: { memory: 1Gi }"), /^error: .*not an eviction signal/],
    [
      { patches: "{ apiVersion: v1alpha1, kind: KubeletConfig, config: { maxPods: '200' } }" },
      /^error: .*maxPods must be a whole number/,
    ],
    [
      { patches: "[{ op: add, path: /machine/kubelet/extraConfig/maxPods, value: '200' }]" },
      /^error: .*maxPods/,
    ],
    [
      { ...kubelet("tlsCurvePreferences: [29]"), talos: "version: v1.12.6", kubernetes: "v1.35.12" },
      /^error: .*Kubernetes 1\.36, which this Talos does not know/,
    ],
    [
      { ...kubelet("tlsCurvePreferences: [29]"), kubernetes: "v1.35.12" },
      /^warning: kubelet v1\.35\.12 ignores tlsCurvePreferences/,
    ],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    kubelet(
      "maxPods: 200, maxOpenFiles: 1_000_000, memoryThrottlingFactor: 0.8, imageMaximumGCAge: 1h30m, logging: null",
    ),
    kubelet(
      "systemReserved: { cpu: '1', memory: 1.5Gi }, evictionHard: { nodefs.available: 7.5% }, containerLogMaxSize: 50Mi",
    ),
    kubelet(
      "imageGCHighThresholdPercent: 70, imageGCLowThresholdPercent: 50, registerWithTaints: [{ key: a, effect: NoSchedule }]",
    ),
    kubelet("shutdownGracePeriod: 2m, shutdownGracePeriodCriticalPods: 90s"),
    { patches: `${kubelet("maxPods: '200'").patches}, ${kubelet("maxPods: 200").patches}` },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});
