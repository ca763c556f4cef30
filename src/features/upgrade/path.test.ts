import { array, assert, constantFrom, integer, property, record } from "fast-check";
import { describe, expect, it } from "vitest";
import { kubernetesOfTalos, minorOf, runsKubernetes } from "../../spec/versions.ts";
import type { RunningNode } from "./components.ts";
import { applyStep, kubernetesVersions, solvePath, type UpgradeStep } from "./path.ts";
import { newestRelease, releasesFor } from "./releases.ts";

const releases = releasesFor({ kind: "proxmox" });

function nodesWith(talos: string, kubernetes: string, planes = 3, workers = 2): readonly RunningNode[] {
  const names = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet"] as const;
  return Array.from({ length: planes + workers }, (_, index) =>
    index < planes
      ? {
          name: `cp-${index + 1}`,
          role: "controlplane",
          talos,
          components: Object.fromEntries(names.map((name) => [name, kubernetes])),
        }
      : {
          name: `w-${index - planes + 1}`,
          role: "worker",
          talos,
          components: { kubelet: kubernetes },
        },
  );
}

const label = ({ id, to, nodes }: UpgradeStep) => `${id} to ${to} on ${nodes.length}`;

describe("the upgrade path", () => {
  it("goes one minor version at a time, Talos before the Kubernetes that needs it", () => {
    const steps = solvePath(nodesWith("v1.11.5", "v1.34.4"), newestRelease(releases), releases);
    expect(steps.map(label)).toEqual([
      "talos-1.12 to v1.12.6 on 5",
      "talos-1.13 to v1.13.9 on 5",
      "talos-1.14 to v1.14.1 on 5",
      "kubernetes-1.35 to v1.35.12 on 5",
      "kubernetes-1.36 to v1.36.8 on 5",
      "kubernetes-1.37 to v1.37.3 on 5",
    ]);
  });

  it("upgrades Kubernetes first if the next Talos does not support the current version", () => {
    const steps = solvePath(
      nodesWith("v1.11.5", "v1.29.1"),
      { talos: "v1.12.6", kubernetes: "v1.30.14" },
      releases,
    );
    expect(steps.map(({ id }) => id)).toEqual(["kubernetes-1.30", "talos-1.12"]);
  });

  it("has no steps if all nodes run the targets, and one step if only a patch version differs", () => {
    const nodes = nodesWith("v1.14.1", "v1.37.3");
    expect(solvePath(nodes, newestRelease(releases), releases)).toEqual([]);
    const targets = { talos: "v1.14.1", kubernetes: "v1.37.2" };
    expect(solvePath(nodes, targets, releases).map(label)).toEqual(["kubernetes-1.37 to v1.37.2 on 5"]);
  });

  it.each([
    ["an older minor version", { talos: "v1.11.5", kubernetes: "v1.33.1" }, "cannot be downgraded"],
    ["versions that do not go together", { talos: "v1.11.5", kubernetes: "v1.35.1" }, "does not support"],
  ])("refuses %s", (_, targets, message) => {
    expect(() => solvePath(nodesWith("v1.11.5", "v1.34.4"), targets, releases)).toThrow(message);
  });

  it("fails and names a required intermediate release that is unavailable", () => {
    const lab = releasesFor({ kind: "lab" });
    const targets = { talos: "v1.14.1", kubernetes: "v1.34.4" };
    expect(() => solvePath(nodesWith("v1.10.1", "v1.32.4"), targets, lab)).toThrow(/requires 1\.\d+ first/);
  });
});

/** An upgrade that was interrupted after a number of individual changes. */
const interrupted = record({
  talos: constantFrom(9, 10, 11, 12, 13),
  kubernetes: integer({ min: 0, max: 5 }),
  planes: constantFrom(1, 3),
  workers: integer({ min: 0, max: 2 }),
  changes: integer({ min: 0, max: 30 }),
  goals: array(integer({ min: 0, max: 5 }), { minLength: 2, maxLength: 2 }),
});

function* singleChanges(nodes: readonly RunningNode[], steps: readonly UpgradeStep[]) {
  let state = nodes;
  for (const step of steps) {
    const parts: UpgradeStep[] =
      step.product === "talos"
        ? step.nodes.map((node) => ({ ...step, nodes: [node] }))
        : step.components.map((component) => ({ ...step, components: [component] }));
    for (const part of parts) {
      state = applyStep(state, part);
      yield { state };
    }
  }
}

const minorsOf = (versions: readonly string[]) => versions.map(minorOf);

/** Why Kubernetes or Talos would not support this combination of versions; undefined: they do. */
function findFault(nodes: readonly RunningNode[]): string | undefined {
  const running = [...new Set(kubernetesVersions(nodes))];
  const talos = [...new Set(nodes.map((node) => node.talos))];
  if (!talos.every((version) => running.every((other) => runsKubernetes(version, other)))) return "Talos";
  const servers = minorsOf(nodes.flatMap(({ components }) => components["kube-apiserver"] ?? []));
  if (Math.max(...servers) - Math.min(...servers) > 1) return "API servers";
  const others = nodes.flatMap(({ components: { "kube-apiserver": _server, ...rest } }) =>
    Object.values(rest),
  );
  return Math.max(...minorsOf(others)) > Math.min(...servers) ? "newer than an API server" : undefined;
}

it("an upgrade keeps a supported version skew and reaches its targets, even after an interruption", () => {
  assert(
    property(interrupted, ({ talos, kubernetes, planes, workers, changes, goals }) => {
      const span = kubernetesOfTalos.get(talos) ?? { oldest: 0, newest: 0 };
      const start = nodesWith(`v1.${talos}.0`, `v1.${span.oldest + kubernetes}.0`, planes, workers);
      const goal = Math.min(14, talos + (goals[0] ?? 0));
      const goalSpan = kubernetesOfTalos.get(goal) ?? { oldest: 0, newest: 0 };
      const wanted = Math.max(goalSpan.oldest, span.oldest + kubernetes);
      const targets = {
        talos: goal === talos ? `v1.${goal}.1` : (releases.talos.get(goal) ?? ""),
        kubernetes: `v1.${Math.min(goalSpan.newest, wanted + (goals[1] ?? 0))}.2`,
      };
      const faults = new Set<string | undefined>();
      let state = start;
      let left = changes;
      for (const change of singleChanges(start, solvePath(start, targets, releases))) {
        if (left-- === 0) break;
        state = change.state;
        faults.add(findFault(state));
      }
      for (const change of singleChanges(state, solvePath(state, targets, releases))) {
        state = change.state;
        faults.add(findFault(state));
      }
      faults.delete(undefined);
      expect([...faults]).toEqual([]);
      expect(new Set(state.map(({ talos: version }) => version))).toEqual(new Set([targets.talos]));
      expect(new Set(kubernetesVersions(state))).toEqual(new Set([targets.kubernetes]));
    }),
    { numRuns: 100, seed: 19 },
  );
});
