import { API_SERVER, FLUX, STORAGE, type Suite } from "./suite.ts";

/** Predictions and rehearsals of a change. */
export const previewSuites: readonly Suite[] = [
  {
    name: "diff",
    tests: ["test/contract/diff-*"],
    covers: [
      "src/features/diff/**",
      "src/manifests/read/{charts,repository}/**",
      "src/cli/commands/diff*",
      "src/cluster/context/render-tools.ts",
      "test/fixtures/{changes,pruning}/**",
    ],
    parts: [...API_SERVER, ...FLUX, "kube-controller-manager", "kubectl", "helm", "talosctl"],
  },
  {
    name: "twin",
    tests: ["test/e2e/twin-*"],
    covers: ["src/features/{rehearsal/*,backup/verify/*}.ts", "src/cluster/backup/files/snapshot/**"],
    sets: STORAGE,
    parts: ["image-helm-controller", "restic"],
  },
  {
    name: "rehearsal",
    tests: ["test/e2e/diff-rehearse"],
    covers: ["src/features/{diff/rehearse/**,rehearsal/twin*}"],
    sets: STORAGE,
    parts: ["image-helm-controller", "helm", "restic"],
  },
];
