import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { userKustomization } from "../fixtures/user-kustomization.ts";
import { BlogCastle } from "./blog-castle.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { type Node, nodesOf } from "./cluster.ts";
import { collectDiagnostics } from "./diagnostics.ts";
import { ManifestsClone, overrideReplicas, readReplicas, reconciledShape } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { visit } from "./page-visit.ts";
import { componentOverride } from "./person-git.ts";
import { serviceRules, servicesSynced } from "./service-rules.ts";
import { testTeardown } from "./test-teardown.ts";

const NAME = "t-fort";
const INGRESS = "192.168.1.230";
const FOLDER = `clusters/${NAME}`;
/** Where the castle's folder is moved in its repository. */
const MOVED = "racks/one";
const NODES = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\n";

/** A user's own, of a repository that is not the castle's. */
const ELSEWHERE = userKustomization({
  name: "elsewhere",
  source: "elsewhere",
  path: "./",
  interval: "1m",
});

/** Changes to a running platform, through Git and by hand. */
describe.skipIf(!canRunLab)("a cluster with a platform in the lab", () => {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let nodes: readonly Node[];
  let manifests: ManifestsClone;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    blog = await BlogCastle.raise(castle, NODES);
    nodes = await nodesOf(castle);
    manifests = await ManifestsClone.open(castle);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("applies a plain push to the overrides of CRDs", async () => {
    const name = "middlewares.traefik.io";
    const override = componentOverride(
      { kind: "CustomResourceDefinition", name },
      "{ op: add, path: /metadata/annotations, value: { wing: north } }",
    );
    await manifests.push(`${FOLDER}/overrides/sites/kustomization.yaml`, overrideReplicas(2));
    await manifests.push(`${FOLDER}/overrides/traefik-crds/kustomization.yaml`, override);
    const readWing = () => castle.kubectl("get", "crd", name, "-o", "jsonpath={.metadata.annotations.wing}");
    await expect.poll(readWing, EVENTUALLY).toBe("north");
    await blog.waitUntilIdle();
  });

  it("keeps its Service rules when kube-proxy restarts", async () => {
    const before = await Promise.all(nodes.map((node) => serviceRules(castle, node)));
    for (const rules of before) expect(rules).toContain(`${INGRESS} . tcp . 443`);
    const since = Date.now();
    await castle.kubectl(
      "-n",
      "kube-system",
      "delete",
      "pods",
      "-l",
      "k8s-app=kube-proxy",
      "--grace-period=1",
    );
    await Promise.all(nodes.map((node) => servicesSynced(castle, node, since)));
    expect(await Promise.all(nodes.map((node) => serviceRules(castle, node)))).toEqual(before);
    expect(await visit(castle, INGRESS)).toMatchObject({ status: 200 });
  });

  it("reconciles without waiting for objects that follow another repository", async () => {
    await castle.kubectl("apply", "-f", await castle.file("elsewhere.json", ELSEWHERE));
    const { components, unconcerned } = await castle.ask(reconciledShape, "reconcile");
    await castle.kubectl("delete", "-f", join(castle.folder, "elsewhere.json"));
    expect(unconcerned).toContain("sites");
    expect([...components, ...unconcerned]).not.toContain(ELSEWHERE.metadata.name);
  });

  it("reverts a manual change in the cluster", async () => {
    await castle.kubectl("-n", "site-blog", "scale", "deployment/web", "--replicas=5");
    await expect.poll(() => readReplicas(castle), EVENTUALLY).toBe(2);
  });

  it("reports a hand edit in the generated folder, and overwrites it only on request", async () => {
    const path = `${FOLDER}/castle/sites/site-blog.yaml`;
    const written = await manifests.read(path);
    await manifests.push(path, written.replace("maxUnavailable: 0", "maxUnavailable: 1"));
    const refused = await castle.try("up");
    expect(refused.exitCode).toBe(3);
    expect(refused.stderr).toContain(path);
    expect(refused.stderr).toContain("maxUnavailable: 1");
    expect((await castle.try("plan")).exitCode).toBe(3);
    // Consent to wipe the nodes does not cover the loss of the edit, and does not count before that is shown.
    const rebuild = await castle.try("rebuild", "--yes");
    expect(rebuild).toMatchObject({ exitCode: 3, stderr: expect.stringContaining("--overwrite") });
    expect(await visit(castle, INGRESS)).toMatchObject({ status: 200 });
    expect(await manifests.read(path)).not.toBe(written);
    await castle.run("up", "--yes");
    expect(await manifests.read(path)).toBe(written);
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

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

  it("provides the journal, consoles, Flux conditions and events for a failed test", async () => {
    const report = await collectDiagnostics(castle);
    // The scan for secrets covers it.
    castle.keep(report);
    expect(report).toMatch(/: journal [^]*"type":"run-ended"/);
    expect(report).toMatch(/: console of t-fort-cp-1\n[^]*\[talos\]/);
    expect(report).toMatch(/Kustomization\/sites .*\[Ready=/);
    expect(report).toMatch(/: events\n[^]* Normal /);
  });

  testTeardown(() => castle);
});
