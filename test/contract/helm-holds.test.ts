import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { HelmReleases, Kustomizations } from "../../src/clients/flux/model.ts";
import { pauseRemediation, resumeRemediation } from "../../src/clients/flux/remediation.ts";
import { POLICY_NAME } from "../../src/clients/flux/remediation-policy.ts";
import { Bindings, Policies } from "../../src/clients/kubernetes/model/admission.ts";
import { objectPath } from "../../src/clients/kubernetes/model/kind.ts";
import { isReady } from "../../src/clients/kubernetes/model/meta.ts";
import { find, list, remove } from "../../src/clients/kubernetes/model/read.ts";
import { Deployments } from "../../src/clients/kubernetes/model/workload.ts";
import { patchObject } from "../../src/clients/kubernetes/model/write.ts";
import { deployment, HelmCluster } from "../fixtures/helm-cluster.ts";
import { canRunLab } from "../fixtures/parts.ts";
import {
  claim,
  type Item,
  kustomization,
  release,
  statefulSet,
  withMetadata,
} from "../fixtures/pruning/items.ts";

const { signal } = new AbortController();
const EVENTUALLY = { interval: 500, timeout: 240_000 };
const POLICY = { name: POLICY_NAME, signal };
const RETRIES = { install: { remediation: { retries: 3 } } };
const RETRY = { strategy: { name: "RetryOnFailure", retryInterval: "1h" } };
const CHART = [claim(), deployment()];

/** A release that waits for its pods, but not for long. */
function app(items: readonly Item[], spec: Record<string, unknown> = {}): Item {
  const { spec: common, ...rest } = release("@", items);
  return { ...rest, spec: { ...common, releaseName: "@", timeout: "8s", install: {}, upgrade: {}, ...spec } };
}

function upgradable(image: string, strategy: string): Item[] {
  const upgrade = { remediation: { strategy, remediateLastFailure: true } };
  return [app([claim(), deployment({ image })], { install: { timeout: "4m" }, upgrade })];
}

function useCluster() {
  const cleanups: (() => Promise<void>)[] = [];
  let cluster: HelmCluster;
  beforeAll(async () => {
    cluster = await HelmCluster.open(cleanups);
  }, 240_000);
  afterAll(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  }, 60_000);
  return {
    open: () => cluster,
    expectCondition: (name: string, pattern: RegExp, type?: string) =>
      expect.poll(() => cluster.readCondition(name, type), { ...EVENTUALLY, message: name }).toMatch(pattern),
    /** Waits until each release has failed again, and at least twice. */
    waitForRetries: async (names: readonly string[]) => {
      const before = await Promise.all(names.map((name) => cluster.findFailedRevision(name)));
      for (const [index, name] of names.entries())
        await expect
          .poll(() => cluster.findFailedRevision(name), { ...EVENTUALLY, message: name })
          .toBeGreaterThan((before[index] ?? 0) + (before[index] === 0 ? 1 : 0));
    },
  };
}

describe.skipIf(!canRunLab)("helm-controller without castle's policy", { timeout: 600_000 }, () => {
  const { open, expectCondition } = useCluster();
  let uid: string | undefined;

  beforeAll(async () => {
    const cluster = open();
    uid = await cluster.hold("slow");
    for (const name of ["retries", "plain"]) await cluster.hold(name);
    await cluster.release("slow");
    for (const kind of [Bindings, Policies]) await remove(cluster.api, kind, POLICY);
    cluster.running.add("plain");
    await cluster.push({ slow: [app(CHART, RETRIES)], retries: [app(CHART, RETRIES)], plain: [app(CHART)] });
  }, 240_000);

  it("deletes the restored claim if the pod is not ready in time", async () => {
    await expect.poll(() => open().readUid("slow"), EVENTUALLY).not.toBe(uid);
  });

  it("stays in the middle of an uninstall if the hold outlasts the timeout", async () => {
    await expectCondition("retries", /unable to determine state for release with status 'uninstalling'/);
    expect(await list(open().api, Deployments, { namespace: "retries", signal })).toEqual([]);
  });

  it("gives up without a remediation, until the end of the hold resets the release", async () => {
    await expectCondition("plain", /^True RetriesExceeded/, "Stalled");
    await open().release("plain");
    await expectCondition("plain", /^True/);
  });
});

describe.skipIf(!canRunLab)("HelmReleases in a new cluster", { timeout: 600_000 }, () => {
  const { open, expectCondition, waitForRetries } = useCluster();
  const deleting = { persistentVolumeClaimRetentionPolicy: { whenDeleted: "Delete" } };
  const applications = {
    retries: [app(CHART, RETRIES)],
    plain: [app(CHART)],
    existing: [claim(), app([deployment()], RETRIES)],
    stateful: [app([statefulSet(deleting)], RETRIES)],
    elsewhere: [withMetadata(app(CHART, { ...RETRIES, targetNamespace: "@" }), { namespace: "flux-system" })],
    // Its pod waits for the database of another release.
    client: [app([deployment({ claims: [] })])],
    awaited: [
      kustomization("app", [app(CHART, RETRIES)], { wait: true, timeout: "30s" }),
      kustomization("next", [], { dependsOn: [{ name: "@-app" }] }),
    ],
  };
  const names = Object.keys(applications);
  const held = [...names.filter((name) => name !== "client"), "retrying", "suspended", "late"];
  const uids: (string | undefined)[] = [];
  const readUids = () => Promise.all(held.map((name) => open().readUid(name)));
  const findKustomization = (name: string) =>
    find(open().api, Kustomizations, { namespace: "flux-system", name, signal });

  it("are installed and retried while their claims are held", async () => {
    const cluster = open();
    await pauseRemediation(cluster.api, signal, { isNewCluster: true });
    for (const name of held)
      uids.push(await cluster.hold(name, { name: name === "stateful" ? "data-db-0" : "data" }));
    await cluster.push({
      ...applications,
      retrying: [app(CHART, { install: RETRY, upgrade: RETRY })],
      suspended: [app(CHART, { suspend: true })],
      unwanted: [app([deployment({ claims: [] })])],
    });
    await waitForRetries([...names, "unwanted"]);
    // A storage driver in the same release would run.
    expect(await list(cluster.api, Deployments, { namespace: "retries", signal })).toHaveLength(1);
    expect(await cluster.readCondition("plain", "Released")).toMatch(/^False .*app/);
  });

  it("say how to delete one that Flux would not uninstall", async () => {
    const { api } = open();
    const key = { namespace: "unwanted", name: "unwanted", signal };
    const { status, body } = await api.call({ method: "DELETE", path: objectPath(HelmReleases, key) });
    expect([status, JSON.stringify(body)]).toEqual([403, expect.stringContaining("spec.suspend")]);
    await patchObject(api, HelmReleases, key, { spec: { suspend: true } });
    await open().push({ unwanted: [] });
    await expect.poll(() => find(api, HelmReleases, key), EVENTUALLY).toBeUndefined();
  });

  it("keep their claims while the pods are not ready after the last hold, even if Flux creates them later", async () => {
    const cluster = open();
    await expect
      .poll(async () => JSON.stringify(await findKustomization("awaited-app")), EVENTUALLY)
      .toContain("HealthCheckFailed");
    cluster.running.add("retrying");
    await cluster.release("retries");
    await cluster.release(...held);
    await cluster.push({ late: [app(CHART, RETRIES)] });
    await waitForRetries([...names, "late"]);
    expect(await readUids()).toEqual(uids);
  });

  it("become Ready without castle", async () => {
    const cluster = open();
    for (const name of [...names, "late"]) cluster.running.add(name);
    for (const name of [...names, "late", "retrying"]) await expectCondition(name, /^True/);
    expect(await readUids()).toEqual(uids);
    const suspended = await cluster.findRelease("suspended");
    expect([suspended?.spec.suspend, suspended?.metadata.annotations]).toEqual([true, {}]);
  });

  it("have their own remediation again after their first success", async () => {
    const cluster = open();
    const upgrade = { remediation: { remediateLastFailure: true }, timeout: "8s" };
    await cluster.push({
      plain: [app([claim(), deployment({ image: "app:broken" })], { upgrade, timeout: "4m" })],
    });
    await expectCondition("plain", /^True RollbackSucceeded/, "Remediated");
    await expect.poll(async () => isReady(await findKustomization("awaited-next")), EVENTUALLY).toBe(true);
  });

  it("can be deleted with their claims", async () => {
    await open().push({ retries: [], suspended: [] });
    await expect.poll(() => open().readUid("retries"), EVENTUALLY).toBeUndefined();
  });

  it("lose the policy in the first run after a day", async () => {
    const { api } = open();
    await resumeRemediation(api, signal);
    expect(await find(api, Policies, POLICY)).toBeDefined();
    const now = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 25 * 3_600_000);
    await resumeRemediation(api, signal).finally(() => now.mockRestore());
    expect([await find(api, Policies, POLICY), await find(api, Bindings, POLICY)]).toEqual([
      undefined,
      undefined,
    ]);
  });
});

describe.skipIf(!canRunLab)("installed HelmReleases", { timeout: 600_000 }, () => {
  const { open, expectCondition, waitForRetries } = useCluster();
  const strategies = ["rollback", "uninstall"];
  const pushAll = (image: string) =>
    open().push(Object.fromEntries(strategies.map((name) => [name, upgradable(image, name)])));

  it("are left without a policy by a restore that they did not notice", async () => {
    const cluster = open();
    cluster.running.add("broken");
    await cluster.push({ broken: upgradable("app:1", "rollback") });
    await expectCondition("broken", /^True/);
    await cluster.hold("broken");
    await cluster.release("broken");
    expect(await list(cluster.api, Policies, { signal })).toMatchObject([{ metadata: { name: "gate" } }]);
  });

  it("do not repeat an upgrade that was rolled back before the restore", async () => {
    const cluster = open();
    await cluster.push({ broken: upgradable("app:broken", "rollback") });
    await expectCondition("broken", /^True RetriesExceeded/, "Stalled");
    await cluster.hold("broken");
    await cluster.release("broken");
    expect((await cluster.findRelease("broken"))?.metadata.annotations).toEqual({});
    expect(await find(cluster.api, Policies, POLICY)).toBeUndefined();
  });

  it("finish an upgrade that began during a hold, and keep their claims", async () => {
    const cluster = open();
    for (const name of strategies) cluster.running.add(name);
    await pushAll("app:1");
    const uids = [];
    for (const name of strategies) {
      await expectCondition(name, /^True/);
      uids.push(await cluster.hold(name));
      cluster.running.delete(name);
    }
    await pushAll("app:2");
    await waitForRetries(strategies);
    await cluster.release(...strategies);
    await waitForRetries(strategies);
    for (const name of strategies) cluster.running.add(name);
    for (const name of strategies) await expectCondition(name, /^True UpgradeSucceeded/);
    expect(await Promise.all(strategies.map((name) => cluster.readUid(name)))).toEqual(uids);
  });

  it("are not uninstalled for an upgrade that begins after the hold", async () => {
    const cluster = open();
    const uid = await cluster.hold("uninstall");
    await cluster.release("uninstall");
    cluster.running.delete("uninstall");
    await cluster.push({ uninstall: upgradable("app:3", "uninstall") });
    await waitForRetries(["uninstall"]);
    await waitForRetries(["uninstall"]);
    cluster.running.add("uninstall");
    await expectCondition("uninstall", /^True UpgradeSucceeded/);
    expect(await cluster.readUid("uninstall")).toBe(uid);
  });
});
