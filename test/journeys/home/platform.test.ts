import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { userKustomization } from "../../fixtures/user-kustomization.ts";
import { BlogCastle } from "../../e2e/blog-castle.ts";
import { EVENTUALLY } from "../../e2e/castle-command.ts";
import { type Node, nodesOf } from "../../e2e/cluster.ts";
import { collectDiagnostics } from "../../e2e/diagnostics.ts";
import {
  ManifestsClone,
  overrideReplicas,
  readReplicas,
  reconciledShape,
} from "../../e2e/manifests-clone.ts";
import { visit } from "../../e2e/page-visit.ts";
import { componentOverride } from "../../e2e/person-git.ts";
import { serviceRules, servicesSynced } from "../../e2e/service-rules.ts";
import { testNoLeaks } from "../../e2e/test-teardown.ts";
import { useCluster } from "../scenario.ts";
import { FOLDER, home, INGRESS, openBlog } from "./cluster.ts";

/** A user's own, of a repository that is not the castle's. */
const ELSEWHERE = userKustomization({
  name: "elsewhere",
  source: "elsewhere",
  path: "./",
  interval: "1m",
});

describe.skipIf(!canRunLab)("changes to a running platform, through Git and by hand", () => {
  const castle = useCluster(home);
  let blog: BlogCastle;
  let nodes: readonly Node[];
  let manifests: ManifestsClone;

  beforeAll(async () => {
    blog = await openBlog(castle);
    nodes = await nodesOf(castle);
    manifests = await ManifestsClone.open(castle);
  });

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

  it("provides the journal, consoles, Flux conditions and events for a failed test", async () => {
    const report = await collectDiagnostics(castle);
    // The scan for secrets covers it.
    castle.keep(report);
    expect(report).toMatch(/: journal [^]*"type":"run-ended"/);
    expect(report).toMatch(/: console of t-home-cp-1\n[^]*\[talos\]/);
    expect(report).toMatch(/Kustomization\/sites .*\[Ready=/);
    expect(report).toMatch(/: events\n[^]* Normal /);
  });

  testNoLeaks(() => castle);
});
