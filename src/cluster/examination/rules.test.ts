import { describe, expect, it, test } from "vitest";
import {
  type Change,
  INGRESS,
  withFields,
  withNodeState,
  platformDoctorInput,
  platformExamination,
} from "../../../test/fixtures/examination/platform.ts";
import {
  fittingTls,
  route,
  holders,
  flux,
  exclude,
} from "../../../test/fixtures/examination/faulty-objects.ts";
import { rules } from "./diagnose.ts";
import { judgeHealth } from "./health.ts";
import { findUnexplained } from "./unexplained.ts";
import { diagnose, findUndiagnosed } from "../../../test/fixtures/examination/diagnose.ts";

describe("a healthy cluster with a platform", () => {
  it("has no findings, and every rule was checked", () => {
    expect(diagnose(platformDoctorInput())).toEqual([]);
    expect(findUndiagnosed(platformDoctorInput())).toEqual([]);
    expect(judgeHealth(platformExamination()).checks.filter(({ verdict }) => verdict !== "healthy")).toEqual(
      [],
    );
  });

  it.each<[string, Change]>([
    ["a certificate that fits and lasts", { objects: (healthy) => [...healthy, fittingTls, route] }],
    [
      "a container that declares no port and listens",
      {
        objects: withFields("Deployment", "web", {
          spec: {
            template: {
              metadata: { labels: { app: "web" } },
              spec: { containers: [{ name: "web", image: "castle.local/placeholder:v1" }] },
            },
          },
        }),
      },
    ],
    [
      "a neighbour who is who he says he is",
      {
        examination: withNodeState("fortress-cp-1", () => ({
          neighbours: [
            {
              address: "192.168.1.214",
              mac: platformExamination().castle.nodes[3]?.mac ?? "",
              permanent: false,
            },
          ],
        })),
      },
    ],
    [
      "a learner's slow moment",
      {
        examination: withNodeState("fortress-cp-1", ({ etcd }) => ({
          etcd: etcd === undefined ? undefined : { ...etcd, slow: ["slow fdatasync"] },
        })),
      },
    ],
    [
      "a node whose pods are not announced, beside one that is announced",
      { objects: exclude("fortress-worker-2") },
    ],
    [
      "a name that leads to the router outside",
      {
        examination: ({ lan }) =>
          lan.unreachable === undefined
            ? { lan: { ...lan, names: lan.names.map((name) => ({ ...name, addresses: ["203.0.113.7"] })) } }
            : {},
      },
    ],
    [
      "a Kustomization of this minute",
      {
        objects: (healthy) => [
          ...healthy,
          {
            ...flux("Kustomization", "young", {}),
            body: { metadata: { creationTimestamp: "2026-01-31T06:59:30Z" }, spec: {} },
          },
        ],
      },
    ],
  ])("has no findings with %s", (_, change) => {
    expect(
      diagnose(platformDoctorInput(change)).map(({ disease, object }) => `${disease}: ${object}`),
    ).toEqual([]);
  });
});

test("a kind that the API refuses to list makes only the rules that read it unknown", () => {
  const input = platformDoctorInput({ unread: new Map([["EndpointSlice", "endpointslices is forbidden"]]) });
  expect(diagnose(input)).toEqual([]);
  expect(findUndiagnosed(input)).toEqual(
    rules
      .filter(({ requiredKinds }) => requiredKinds?.includes("EndpointSlice"))
      .map(({ id }) => ({ disease: id, reason: "endpointslices is forbidden" })),
  );
  expect(findUndiagnosed(input).map(({ disease }) => disease)).toContain("service-target-port");
});

test("a symptom is not reported separately if its cause is reported", () => {
  const change = { examination: holders(INGRESS, []), objects: exclude("fortress-worker-1") };
  const { checks } = judgeHealth(platformExamination(change));
  expect(checks.flatMap(({ findings }) => findings.map(({ object }) => object))).toEqual([INGRESS]);
  expect(findUnexplained(checks, diagnose(platformDoctorInput(change)))).toEqual([]);
  expect(findUnexplained(checks, []).map(({ disease, object }) => `${disease}: ${object}`)).toEqual([
    `load-balancers: ${INGRESS}`,
  ]);
});
