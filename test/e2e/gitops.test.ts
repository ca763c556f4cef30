import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { ManifestsClone, overrideReplicas, readReplicas } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { componentOverride } from "./person-git.ts";
import { testTeardown } from "./test-teardown.ts";

const NAME = "t-gitops";
const FOLDER = `clusters/${NAME}`;

const renderSpec = (path: string) =>
  `gitops: { path: ${path} }\nnodes: { controlPlanes: { count: 1 }, workers: { count: 2 } }\n`;

describe.skipIf(!canRunLab)("a cluster whose repository gets a commit", () => {
  let castle: CastleCommand;
  let manifests: ManifestsClone;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(renderSpec(FOLDER));
    await castle.run("up", "--install-tools");
    manifests = await ManifestsClone.open(castle);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("applies a plain push to the overrides without castle reconcile", async () => {
    await manifests.push(`${FOLDER}/overrides/sites/kustomization.yaml`, overrideReplicas(3));
    await expect.poll(() => readReplicas(castle), EVENTUALLY).toBe(3);
    await castle.run("reconcile");
  });

  it("stays healthy while Flux applies a new revision", async () => {
    const override = componentOverride(
      { kind: "Service", name: "web" },
      "{ op: add, path: /metadata/labels/wing, value: north }",
    );
    const head = await manifests.push(`${FOLDER}/overrides/sites/kustomization.yaml`, override);
    const unhealthy: unknown[] = [];
    const readRevisions = async () => {
      const { platform } = JSON.parse((await castle.try("status", "-o", "json")).stdout);
      if (platform?.healthy === false) unhealthy.push(platform);
      return new Set(platform?.components.map(({ revision }: { revision: string }) => revision));
    };
    await expect.poll(readRevisions, EVENTUALLY).toEqual(new Set([`main@sha1:${head}`]));
    expect(unhealthy).toEqual([]);
  });

  it("refuses a rebuild from a checkout with the previous gitops.path, also while it is off", async () => {
    const refusal = {
      exitCode: 2,
      stderr: expect.stringMatching(/start a new platform in clusters\/t-gitops,.* in moved .*\n.*git pull/),
    };
    await castle.spec(renderSpec("moved"));
    await castle.run("up");
    await castle.spec(renderSpec(FOLDER));
    expect(await castle.try("rebuild", "--yes")).toMatchObject(refusal);
    await castle.run("stop", "--yes");
    expect(await castle.try("rebuild", "--yes")).toMatchObject(refusal);
    expect((await castle.try("plan")).stdout).toContain("folders in moved would stay behind");
  });

  testTeardown(() => castle, { hasVolumes: false });
});
