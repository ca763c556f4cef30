import { expect, it } from "vitest";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { groupClaims } from "./claim-groups.ts";
import { findUnsharedMoments } from "./point-in-time/shared-moments.ts";

const buildPod = (claims: string, annotations = {}, readOnly = "") =>
  Pods.shape.parse({
    metadata: { namespace: "n", name: claims, annotations },
    spec: {
      nodeName: "oak",
      containers: [
        { volumeMounts: claims.split("").map((name) => ({ name, readOnly: readOnly.includes(name) })) },
      ],
      volumes: claims.split("").map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
    },
    status: { phase: "Running" },
  });
const name = (claims: string) => claims.split("").map((claim) => `n/${claim}`);
const summarize = (...args: Parameters<typeof groupClaims>) =>
  groupClaims(...args)
    .map(
      ({ claims, hooks, isStopped }) =>
        `${claims.toSorted().join("").replaceAll("n/", "")} ${hooks.length} ${isStopped}`,
    )
    .toSorted();

it("joins the claims of pods that share one, but not through a claim that is not backed up", () => {
  const pods = [buildPod("ab"), buildPod("bc"), buildPod("dx"), buildPod("xe")];
  expect(summarize(name("abcde"), pods, [])).toEqual(["abc 0 false", "d 0 false", "e 0 false"]);
});

it("runs the commands of all pods that share a claim around one read", () => {
  const pods = ["ab", "bc", "x"].map((claims) => buildPod(claims, { "castle.dev/backup-before": "dump" }));
  expect(summarize(name("abcd"), pods, [])).toEqual(["abc 2 false", "d 0 false"]);
});

it("stops no more claims than the annotation or a killed backup asks for", () => {
  const pods = [buildPod("ab", { "castle.dev/backup-stop": "true" }), buildPod("bc"), buildPod("de")];
  expect(summarize(name("abcde"), pods, name("d"))).toEqual([
    "ab 1 true",
    "c 0 false",
    "d 0 true",
    "e 0 false",
  ]);
});

const STOP = { "castle.dev/backup-stop": "true" };

it.each([
  { when: "they are read together", pods: [buildPod("ab"), buildPod("bc")], others: {} },
  { when: "one is not backed up", pods: [buildPod("ax")], others: {} },
  { when: "the pod starts late", pods: [buildPod("ab")], late: "cd", others: { c: "d", d: "c" } },
  {
    when: "another pod stops one of them",
    pods: [buildPod("ab", STOP), buildPod("bc")],
    others: { b: "c", c: "b" },
  },
  { when: "one is not of one moment", pods: [buildPod("ab"), buildPod("cd")], torn: "b", others: { a: "b" } },
  { when: "that one is only read", pods: [buildPod("ab", {}, "b")], torn: "b", others: {} },
  {
    when: "late pods are unknown",
    pods: [buildPod("ab")],
    late: "unknown",
    others: { a: "c", b: "c", c: "d", d: "c" },
  },
  { when: "one is missing", pods: [buildPod("ab")], missing: "b", others: { a: "b" } },
])("names a pod's claims that do not share the moment if $when", ({ pods, late, torn, missing, others }) => {
  const groups = groupClaims(name("abcd"), pods, []).map(({ claims }) => claims);
  const held = name("abcd".replace(missing ?? "", "")).map((claim) => ({
    claim,
    node: "",
    disk: "",
    snapshot: "",
    bytes: 0,
    files: 0,
    hook: false,
    consistency: { pointInTime: claim !== `n/${torn}` },
  }));
  const after = late === "unknown" ? undefined : [buildPod(late ?? "")];
  const named = [...findUnsharedMoments(groups, held, { before: pods, after })].map(([claim, reason]) => [
    claim.slice(2),
    /also writes? to n\/(.)/.exec(reason)?.[1],
  ]);
  expect(Object.fromEntries(named)).toEqual(others);
});
