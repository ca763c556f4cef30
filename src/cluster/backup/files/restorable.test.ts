import { describe, expect, it } from "vitest";
import { testCastle } from "../../../../test/contract/infra-castle.ts";
import {
  type RestoreCandidate,
  type RestoreTarget,
  assertRestorable,
  checkInstalledTalos,
} from "./restorable.ts";

const identity = { id: "cluster-1", authority: "ab12" };
const backup: RestoreCandidate = {
  name: "b.age",
  identity,
  manifest: {
    format: 1,
    castle: "fortress",
    taken: "2026-06-01T00:00:00.000Z",
    cluster: identity.id,
    authority: identity.authority,
    talos: "v1.11.5",
    kubernetes: "v1.34.4",
    etcd: { revision: "1", objects: 1 },
    files: {},
  },
};
const target: RestoreTarget = {
  castle: testCastle(),
  known: identity,
  newer: undefined,
  now: new Date("2026-06-02T00:00:00Z"),
  allowOld: false,
};

describe("the check of a backup before a restore", () => {
  it("accepts the cluster's newest backup, even if the cluster's identity is no longer known", () => {
    expect(() => assertRestorable(backup, target)).not.toThrow();
    expect(() => assertRestorable(backup, { ...target, known: undefined })).not.toThrow();
  });

  it.each<[string, Partial<RestoreCandidate["manifest"]>, Partial<RestoreTarget>, string]>([
    ["another name", { castle: "keep" }, {}, "backup/foreign: cluster keep"],
    ["another cluster", {}, { known: { ...identity, id: "cluster-2" } }, "backup/foreign: cluster-2"],
    [
      "another authority",
      {},
      { known: { ...identity, authority: "cd34" } },
      "backup/foreign: another cluster",
    ],
    ["secrets of another castle", { cluster: "cluster-3" }, {}, "backup/foreign: its secrets do not belong"],
    [
      "another Talos",
      { talos: "v1.10.0" },
      {},
      "backup/version: Talos v1.10.0, but the cluster is configured for v1.11.5",
    ],
    ["another Kubernetes", { kubernetes: "v1.33.0" }, {}, "backup/version: Kubernetes v1.33.0"],
    ["a newer beside it", {}, { newer: "c.age is newer" }, "backup/old: c.age is newer"],
    ["more than a week", {}, { now: new Date("2026-06-08T00:00:01Z") }, "backup/old: 7 days"],
  ])("rejects a backup: %s", (_, manifest, change, message) => {
    const [code = "", words = ""] = message.split(": ");
    const judged = { ...backup, manifest: { ...backup.manifest, ...manifest } };
    const refused = expect.objectContaining({ code, message: expect.stringContaining(words) });
    expect(() => assertRestorable(judged, { ...target, ...change })).toThrow(refused);
    if (code !== "backup/old") return;
    expect(() => assertRestorable(judged, { ...target, ...change, allowOld: true })).not.toThrow();
  });
});

const checkNodes = (versions: string[], kubernetes = backup.manifest.kubernetes) =>
  checkInstalledTalos(
    { ...backup, manifest: { ...backup.manifest, kubernetes } },
    versions.map((talos, index) => ({ node: `cp-${index + 1}`, talos })),
  );

describe("the Talos version of existing machines", () => {
  it("is accepted if it matches the backup, or if no node responds", () => {
    expect(checkNodes(["v1.11.5", "v1.11.5"])).toBeUndefined();
    expect(checkNodes([])).toBeUndefined();
  });

  it.each(["v1.11.2", "v1.12.0"])("causes a warning if it is %s", (talos) => {
    expect(checkNodes(["v1.11.5", talos])?.message).toContain(`cp-2 runs Talos ${talos}`);
  });

  it.each([
    ["is an older minor version", "v1.10.9"],
    ["no longer supports the backup's Kubernetes", "v1.14.0"],
  ])("is rejected if it %s", (_, talos) => {
    expect(() => checkNodes(["v1.12.0", talos], "v1.31.0")).toThrow(
      expect.objectContaining({
        code: "backup/version",
        message: expect.stringContaining(`cp-2 runs Talos ${talos}`),
      }),
    );
  });
});
