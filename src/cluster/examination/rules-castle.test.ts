import { describe, expect, it, test } from "vitest";
import {
  withFields,
  withNodeState,
  object,
  platformDoctorInput,
} from "../../../test/fixtures/examination/platform.ts";
import { type FaultyObject, flux } from "../../../test/fixtures/examination/faulty-objects.ts";
import { AT, memberId } from "../../../test/fixtures/examination/healthy.ts";
import { diagnose } from "../../../test/fixtures/examination/diagnose.ts";

const unfetched = {
  type: "Ready",
  status: "False",
  reason: "GitOperationFailed",
  message: "failed to checkout and determine revision: authentication required",
};

describe("each rule for the cluster reports its ID and object, and no other finding", () => {
  it.each<FaultyObject>([
    [
      "time-skew: fortress-cp-2",
      { examination: withNodeState("fortress-cp-2", () => ({ skew: -61_000 })) },
      "61 s behind",
    ],
    [
      "etcd-stuck: fortress-cp-3",
      {
        examination: withNodeState("fortress-cp-3", ({ services }) => ({
          etcd: undefined,
          services: services.map((one) =>
            one.id === "etcd" ? { ...one, state: "Preparing", health: "unknown" as const } : one,
          ),
        })),
      },
      "its etcd is Preparing",
    ],
    [
      "etcd-alarm: fortress-cp-1",
      {
        examination: withNodeState("fortress-cp-1", ({ etcd }) => ({
          etcd: etcd === undefined ? undefined : { ...etcd, alarms: ["NOSPACE"] },
        })),
      },
      "all writes are rejected",
    ],
    [
      "etcd-slow-disk: fortress-cp-1",
      {
        examination: withNodeState("fortress-cp-1", ({ etcd }) => ({
          etcd:
            etcd === undefined
              ? undefined
              : { ...etcd, slow: Array.from({ length: 6 }, () => "slow fdatasync (1.2s)") },
        })),
      },
      "slow disk 6 times",
    ],
    [
      "kubelet-ended: fortress-worker-1",
      {
        examination: withNodeState("fortress-worker-1", ({ services }) => ({
          services: services.map((one) =>
            one.id === "kubelet" ? { ...one, state: "Finished", health: "unhealthy" as const } : one,
          ),
        })),
      },
      "its kubelet has stopped",
    ],
    [
      "version-skew: fortress-cp-1",
      {
        objects: withFields("Node", "fortress-cp-1", { status: { nodeInfo: { kubeletVersion: "v1.33.0" } } }),
      },
      "4 minor versions older",
    ],
    [
      "secrets-out-of-step: Secret flux-system/sops-age",
      {
        examination: ({ store }) =>
          store.unreachable === undefined
            ? {
                store: {
                  ...store,
                  pairs: [
                    {
                      name: "sops-age-key",
                      object: "Secret flux-system/sops-age",
                      kept: "sha256:1",
                      live: "sha256:2",
                    },
                  ],
                },
              }
            : {},
      },
      "differs from sops-age-key in fortress.secrets.age",
    ],
    [
      "cluster-dns: Service kube-system/kube-dns",
      {
        objects: withFields("EndpointSlice", "kube-dns-a", {
          endpoints: [
            {
              addresses: ["10.244.0.2"],
              conditions: { ready: false },
              targetRef: { kind: "Pod", name: "coredns-a" },
            },
          ],
        }),
      },
      "pods cannot resolve names",
    ],
    [
      "cluster-dns: Service kube-system/kube-dns",
      {
        examination: ({ nameServers }) => ({
          nameServers: nameServers.map((one) => ({ ...one, addresses: [], failed: "connection refused" })),
        }),
      },
      "names do not resolve correctly in pods",
    ],
    [
      "flux: GitRepository flux-system/flux-system",
      {
        objects: withFields("GitRepository", "flux-system", {
          spec: { suspend: true, ref: { branch: "main" } },
        }),
      },
      "suspended",
    ],
    [
      "flux: GitRepository flux-system/flux-system",
      { objects: withFields("GitRepository", "flux-system", { spec: { ref: { branch: "old" } } }) },
      "tracks branch old, but castle.yaml specifies main",
    ],
    [
      "flux: GitRepository flux-system/flux-system",
      {
        objects: (healthy) =>
          healthy.map((one) =>
            one.kind === "GitRepository"
              ? flux("GitRepository", one.name, { ref: { branch: "main" } }, { conditions: [unfetched] })
              : one,
          ),
      },
      "authentication required",
    ],
    [
      "flux: Kustomization flux-system/mine",
      { objects: (healthy) => [...healthy, flux("Kustomization", "mine", {})] },
      "has not reconciled it",
    ],
    [
      "flux: Kustomization flux-system/mine",
      {
        objects: (healthy) => [
          ...healthy,
          flux(
            "Kustomization",
            "mine",
            {},
            {
              conditions: [
                { type: "Stalled", status: "True", reason: "InvalidPath", message: "no such folder" },
              ],
            },
          ),
        ],
      },
      "stalled: InvalidPath: no such folder",
    ],
    [
      "pod-security: Deployment site-blog/web",
      {
        objects: withFields("Deployment", "web", {
          status: {
            conditions: [
              {
                type: "ReplicaFailure",
                status: "True",
                message:
                  'pods "web-1" is forbidden: violates PodSecurity "restricted:latest": privileged (container "web" must not set it)',
              },
            ],
          },
        }),
      },
      "restricted:latest",
    ],
    ...["image will run as root", "image has non-numeric user (nginx), cannot verify user is non-root"].map(
      (words): FaultyObject => [
        "root-image: Pod strict/lone",
        {
          objects: (healthy) => [
            ...healthy,
            object({
              kind: "Pod",
              name: "lone",
              namespace: "strict",
              status: {
                containerStatuses: [
                  {
                    name: "web",
                    image: "nginx:1.27.3",
                    state: {
                      waiting: {
                        reason: "CreateContainerConfigError",
                        message: `container has runAsNonRoot and ${words} (pod: "lone_strict", container: web)`,
                      },
                    },
                  },
                ],
              },
            }),
          ],
        },
        "container web cannot start",
      ],
    ),
    [
      "pod-security: DaemonSet strict/agent",
      {
        objects: (healthy) => [
          ...healthy,
          object({
            kind: "DaemonSet",
            name: "agent",
            namespace: "strict",
            status: { desiredNumberScheduled: 2 },
          }),
          object({
            kind: "Event",
            name: "e",
            namespace: "strict",
            reason: "FailedCreate",
            message:
              'Error creating: pods "a" is forbidden: violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true)',
            // Its controller may not try again before 1000 s are over.
            lastTimestamp: new Date(AT.getTime() - 1_000_000).toISOString(),
            involvedObject: { kind: "DaemonSet", name: "agent", namespace: "strict" },
          }),
        ],
      },
      "baseline:latest",
    ],
  ])("%s", (name, change, words) => {
    const found = diagnose(platformDoctorInput(change));
    expect(found.map(({ disease, object }) => `${disease}: ${object}`)).toEqual([name]);
    expect(found[0]?.message).toContain(words);
    expect(found[0]?.evidence.length).toBeGreaterThan(0);
    expect(found[0]?.fix).toBeTruthy();
    expect(found[0]?.command).toBeTruthy();
  });
});

test("a stale member that has a node's address is reported by name", () => {
  const [found] = diagnose(
    platformDoctorInput({
      examination: ({ nodes }) => ({
        nodes: nodes.map((one) => {
          if (one.unreachable !== undefined || one.etcd === undefined) return one;
          const members = one.etcd.members.map((member) =>
            member.id === memberId(2) ? { ...member, name: "old-cp-3" } : member,
          );
          return one.node.name === "fortress-cp-3"
            ? {
                ...one,
                etcd: undefined,
                services: one.services.map((service) =>
                  service.id === "etcd" ? { ...service, state: "Preparing" } : service,
                ),
              }
            : { ...one, etcd: { ...one.etcd, members } };
        }),
      }),
    }),
  );
  expect(found).toMatchObject({
    disease: "etcd-stuck",
    object: "fortress-cp-3",
    message: "its etcd is Preparing: old-cp-3 still has its address",
  });
});
