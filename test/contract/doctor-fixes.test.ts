import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { rules } from "../../src/cluster/examination/diagnose.ts";
import { diagnoseInput } from "../../src/features/doctor/diagnose-sources.ts";
import { createDoctorInput } from "../../src/cluster/examination/doctor-input.ts";
import { examineCluster } from "../../src/cluster/examination/examine/examine.ts";
import { SourceObjects } from "../../src/manifests/platform/sources.ts";
import type { RuleFinding } from "../../src/manifests/read/finding.ts";
import { selectStrings } from "../../src/manifests/read/objects/fields.ts";
import { poll } from "../../src/support/poll.ts";
import { compareFiles } from "../fixtures/diff-trees.ts";
import {
  asChart,
  type FixCase,
  RULES_OUTSIDE_GIT,
  type State,
  toRepository,
} from "../fixtures/doctor-fix-states.ts";
import { FIX_CASES } from "../fixtures/doctor-fixes.ts";
import { createHistory, workload } from "../fixtures/flux-files.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { FluxCluster } from "../fixtures/pruning/flux-cluster.ts";
import { readPlatformSources } from "../fixtures/read-platform-sources.ts";

const CASES = Object.entries(FIX_CASES);
const GROUPS = ["cert-manager.io", "gateway.networking.k8s.io", "metallb.io", "traefik.io"];

const format = ({ disease, fix }: RuleFinding) => `${disease}: ${fix}`;
const select = (pick: (one: FixCase) => State | undefined) =>
  toRepository(
    Object.fromEntries(
      CASES.flatMap(([name, one]) => [pick(one) ?? []].flat().map((state) => [name, state])),
    ),
  );

async function diagnoseFiles(name: string, state: State): Promise<readonly string[]> {
  const { stdout } = await createHistory(toRepository({ [name]: state })).run("doctor", ".", "-o", "json");
  return JSON.parse(stdout).diagnoses.map(format);
}

/** Ten minutes from now, when the doctor no longer waits for anything. */
async function diagnoseLive({ api }: FluxCluster) {
  const at = new Date(Date.now() + 600_000);
  const objects = await examineCluster(api, { at, thorough: true, signal: new AbortController().signal });
  const { diagnoses } = diagnoseInput(createDoctorInput(objects, undefined, at));
  return (name: string) =>
    diagnoses
      .filter(({ object, symptoms = [] }) =>
        [object, ...symptoms].some((one) => one.split(/[ /]/).includes(name)),
      )
      .map(format);
}

async function reportPodStatus({ api }: FluxCluster, name: string, status: object): Promise<void> {
  const path = `/api/v1/namespaces/${name}/pods`;
  const list = async () => selectStrings((await api.call({ path })).body, "items.metadata.name");
  const pod = await poll(async () => (await list())[0], {
    interval: 500,
    timeout: 240_000,
    onTimeout: () => new Error(`${name} has no pod`),
  });
  const patch = { method: "PATCH", contentType: "application/merge-patch+json", body: { status } } as const;
  expect(await api.call({ ...patch, path: `${path}/${pod}/status` })).toMatchObject({
    status: 200,
  });
}

it("has a case for every rule whose fix is a commit", () => {
  const tested = new Set(
    CASES.flatMap(([, { fixes }]) => fixes.map(({ source }) => /[\w-]+/.exec(source)?.[0])),
  );
  const untested = rules.map(({ id }) => id).filter((id) => !tested.has(id));
  expect(untested.toSorted()).toEqual(RULES_OUTSIDE_GIT);
});

it("names the kind of a source that the files define", async () => {
  const source = `{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: shared, namespace: flux-system},
  spec: {interval: 1m, url: "https://git.example.org/shared"}}`;
  const diagnose = async (kind: string) => {
    const user = `{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: shared, namespace: flux-system},
  spec: {interval: 1m, chart: {spec: {chart: web, sourceRef: {kind: ${kind}, name: shared}}}}}`;
    const { stdout } = await createHistory({ "source.yaml": source, "user.yaml": user }).run(
      "doctor",
      ".",
      "-o",
      "json",
    );
    return JSON.parse(stdout).diagnoses.map(format);
  };
  expect(await diagnose("Bucket")).toEqual([
    expect.stringMatching(/^flux-reference: refer to the GitRepository instead/),
  ]);
  expect(await diagnose("GitRepository")).toEqual([]);
});

const deployment = (strategy: string) => workload("NS/web", { spec: `strategy: {${strategy}}` });
const set = (strategy: string) =>
  workload("NS/web", { kind: "StatefulSet", spec: `replicas: 0, updateStrategy: {${strategy}}` });
const clientSide = (text: string) => {
  const files = asChart(text);
  return {
    ...files,
    "release.yaml": files["release.yaml"].replace("install: {", "install: {serverSideApply: false, "),
  };
};

describe.skipIf(!canRunLab)("with Flux", () => {
  const cleanups: (() => Promise<void>)[] = [];
  let cluster: FluxCluster;

  beforeAll(async () => {
    cluster = await FluxCluster.open(cleanups, "deployment", "replicaset");
    const sources = new SourceObjects(await readPlatformSources());
    await applyObjects(
      cluster.api,
      GROUPS.flatMap((group) => sources.definitions(group)),
    );
  });

  afterAll(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  describe("castle diff predicts whether an update is refused", () => {
    const [RECREATE, ON_DELETE] = [deployment("type: Recreate, rollingUpdate: null"), set("type: OnDelete")];
    const GUARD =
      '{{ if and .Release.IsUpgrade (contains "Recreate" .Values.text) }}{{ fail "migrate" }}{{ end }}';
    const SURGE = deployment("rollingUpdate: {maxSurge: 1}");
    /** Each has its commits, of which the last is compared. */
    const REFUSED = {
      "no-strategy": [deployment(""), RECREATE],
      "only-type": [deployment("type: RollingUpdate"), RECREATE],
      "set-default": [set(""), ON_DELETE],
      chart: [asChart(deployment("")), asChart(deployment("type: Recreate"))],
      upgrade: [asChart("", "", GUARD), asChart("Recreate", "", GUARD)],
    };
    const ACCEPTED = {
      "one-field": [deployment(""), SURGE, RECREATE],
      "set-type": [set("type: RollingUpdate"), ON_DELETE],
      "set-partition": [set(""), set("rollingUpdate: {partition: 1}"), ON_DELETE],
      "chart-field": [asChart(SURGE), asChart(deployment("type: Recreate"))],
      "client-side": [clientSide(deployment("")), clientSide(deployment("type: Recreate"))],
    };
    const build = (at: number) =>
      toRepository(
        Object.fromEntries(
          Object.entries({ ...REFUSED, ...ACCEPTED }).map(([name, commits]) => [
            name,
            { files: commits.at(at) ?? "" },
          ]),
        ),
      );

    it("as Flux does", async () => {
      const expected = Object.keys(REFUSED).toSorted();
      await cluster.apply(build(0));
      await cluster.apply(build(-2));
      expect(await cluster.applyFaulty(build(-1))).toEqual(expected);
      const { problems } = (await compareFiles(build(-2), build(-1))).report;
      expect(problems.map(({ object }) => object.split(/[ /]/)[1] ?? "").toSorted()).toEqual(expected);
    });
  });

  describe("the doctor's fixes", () => {
    let faulty: (name: string) => readonly string[];
    let fixed: typeof faulty;
    let stopped: readonly string[];
    let claims: readonly ReadonlyMap<string, string | undefined>[];

    // Each `apply` fails unless Flux applies all of the commit.
    beforeAll(async () => {
      await cluster.apply(select(({ working }) => working));
      stopped = await cluster.applyFaulty(select((one) => one.faulty));
      const original = await cluster.readData();
      for (const [name, { podStatus = {} }] of CASES)
        if (Object.keys(podStatus).length > 0) await reportPodStatus(cluster, name, podStatus);
      faulty = await diagnoseLive(cluster);
      await cluster.applyRepair(select(({ steps }) => steps[0]));
      await cluster.apply(select(({ steps }) => steps[1] ?? steps[0]));
      fixed = await diagnoseLive(cluster);
      claims = [original, await cluster.readData()];
    });

    it.for(CASES)("%s", async ([name, { fixes, steps, podStatus, stopsFlux = false, ...one }]) => {
      const found = [...faulty(name), ...(await diagnoseFiles(name, one.faulty))];
      expect(found).toEqual(expect.arrayContaining(fixes.map((fix) => expect.stringMatching(fix))));
      expect(stopped.includes(name)).toBe(stopsFlux);
      // Without a kubelet and a load balancer, their findings stay.
      const left = [...(podStatus ? [] : fixed(name)), ...(await diagnoseFiles(name, steps[1] ?? steps[0]))];
      expect(left.filter((text) => fixes.some((fix) => fix.test(text)))).toEqual([]);
    });

    it("delete no claim, except the one that never had a volume", () => {
      const [original = new Map(), current] = claims;
      expect(original.size).toBeGreaterThan(10);
      const lost = [...original].filter(([object, uid]) => current?.get(object) !== uid);
      expect(lost.map(([object]) => object)).toEqual(["PersistentVolumeClaim claim-class/data"]);
    });
  });
});
