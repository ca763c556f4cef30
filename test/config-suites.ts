import type { Suite } from "./suite.ts";

/** Checks of castle.yaml against the real programs. */
export const configSuites: readonly Suite[] = [
  {
    name: "config",
    tests: ["test/contract/{patches,spec-files,component-flags,pod-security,validate-cilium}"],
    covers: [
      "src/spec/{patch-*,user-patches.ts,references.ts,locked-files.ts}",
      "src/spec/mistakes/{flags.ts,kubernetes-settings.*}",
      "src/clients/talos/{apply-patches,config*,conflicts,move-sections,patch*,pod-security,rejections,validate}.ts",
      "src/cluster/context/{referenced-files,spec-file,validate-*}.ts",
      "src/features/restore/open-backup.ts",
    ],
    parts: [
      "talosctl",
      "helm",
      "cilium-chart",
      "etcd",
      "kubelet",
      ...["apiserver", "controller-manager", "scheduler", "proxy"].map((name) => `kube-${name}`),
    ],
  },
];
