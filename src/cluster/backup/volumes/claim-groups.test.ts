import { expect, it } from "vitest";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { findSplitClaims, groupClaims } from "./claim-groups.ts";
import { relateClaims } from "./point-in-time/read-moment.ts";
import { describeWriter } from "./point-in-time/writers.ts";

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

it("names the claims of a pod that has started too late to have them read together", () => {
  const groups = groupClaims(name("abcd"), [buildPod("ab")], []);
  const writers = ["ab", "cd"].flatMap((claims) => describeWriter(buildPod(claims), []) ?? []);
  expect([...findSplitClaims(groups, writers).keys()]).toEqual(name("cd"));
});

it("does not call a claim one moment if another that its pod writes to is not, or is missing", () => {
  const [group] = groupClaims(
    name("abcdef"),
    [buildPod("ab"), buildPod("bc", {}, "b"), buildPod("cd"), buildPod("def", {}, "d")],
    [],
  );
  const held = name("abcde").map((claim) => ({
    claim,
    node: "",
    disk: "",
    snapshot: "",
    bytes: 0,
    files: 0,
    hook: false,
    consistency: { pointInTime: claim !== "n/b" },
  }));
  expect(relateClaims(held, group?.written ?? []).map(({ consistency }) => consistency)).toEqual([
    { pointInTime: false, reason: expect.stringContaining("those of n/b") },
    { pointInTime: false },
    { pointInTime: true },
    { pointInTime: true },
    { pointInTime: false, reason: expect.stringContaining("those of n/f") },
  ]);
});
