import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { BlogCastle } from "./blog-castle.ts";
import { CastleCommand } from "./castle-command.ts";
import { ManifestsClone, overrideReplicas } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { testTeardown } from "./test-teardown.ts";

const NAME = "t-fort";
const FOLDER = `clusters/${NAME}`;
/** Where the castle's folder is moved in its repository. */
const MOVED = "racks/one";
const NODES = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\n";

describe.skipIf(!canRunLab)("a cluster whose gitops.path is edited", () => {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let manifests: ManifestsClone;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    blog = await BlogCastle.create(castle, NODES);
    manifests = await ManifestsClone.open(castle);
    await manifests.push(`${FOLDER}/overrides/sites/kustomization.yaml`, overrideReplicas(2));
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("follows an edited path in the repository, and takes the overrides along", async () => {
    const overrides = await manifests.read(`${FOLDER}/overrides/sites/kustomization.yaml`);
    await castle.spec(`gitops: { path: ${MOVED} }\n${NODES}`);
    await castle.run("up");
    expect(await manifests.read(`${MOVED}/overrides/sites/kustomization.yaml`)).toBe(overrides);
    const path = ["get", "kustomization", "sites", "-o", "jsonpath={.spec.path}"];
    expect(await castle.kubectl("-n", "flux-system", ...path)).toBe(`./${MOVED}/castle/sites`);
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

  it("publishes to the edited path", async () => {
    const { digest } = await blog.publish();
    const image = "jsonpath={.spec.template.spec.containers[0].image}";
    expect(await castle.kubectl("-n", "site-blog", "get", "deployment/web", "-o", image)).toContain(digest);
  });

  testTeardown(() => castle);
});
