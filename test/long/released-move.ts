import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { lanNamespace } from "../../src/lab/namespaces.ts";
import { platformImages } from "../../src/manifests/platform/components.ts";
import { testChartFromGit } from "../e2e/apps/web-chart.ts";
import { BlogCastle, type Released } from "../e2e/blog-castle.ts";
import { CastleCommand, EVENTUALLY } from "../e2e/castle-command.ts";
import { bootsOf, nodesOf, readComponentStarts, systemsOf } from "../e2e/cluster.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { countOrders, type PageVisit, visit } from "../e2e/page-visit.ts";
import { isResetByMove, watchAddressMoves } from "../fixtures/open-loop/address-moves.ts";
import { installCommit, type Release, releases } from "../fixtures/released-castle.ts";

const HOUR_MS = 3_600_000;

const CURRENT_IMAGES = Object.values(platformImages({}));
/** The number of images of Flux, MetalLB and Traefik that this checkout has in a newer version. */
const OUTDATED_IMAGES: Readonly<Record<Release, number>> = {
  cb11b8c: 5,
  d1d6586: 5,
  "4bc0a5a5": 0,
  de5d05f8: 0,
  "2604a265": 0,
  d7571582: 0,
};

const ANNOTATIONS = { plain: `\${GREETING}`, escaped: `$\${GREETING}` };
const SPEC = `nodes: { controlPlanes: { count: 1 } }
talos: { patches: [{ machine: { nodeAnnotations: ${JSON.stringify(ANNOTATIONS)} } }] }
`;

/** A release creates a castle and publishes the blog; this checkout takes over. */
export function testMoveFrom(
  origin: Release,
  testBeforeMove?: (getCastle: () => CastleCommand) => void,
): void {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let release: Released;
  let page: PageVisit;
  let announcedRestarts: readonly string[];

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-released");
    castle.installation = await installCommit(origin, castle.folder);
    castle.env["GREETING"] = "hello";
    blog = await BlogCastle.create(castle, SPEC);
    release = await blog.publish();
    page = await visit(castle, blog.ingress);
    await castle.run("backup");
    castle.installation = undefined;
  }, 2 * HOUR_MS);
  afterAll(() => castle.remove());
  stopAfterFailure();

  /** Of the pods of Flux, MetalLB and Traefik, including those that are terminating. */
  async function listOutdatedImages(): Promise<readonly string[]> {
    const images = await castle.kubectl(
      "get",
      "pods",
      "-A",
      "-o",
      "jsonpath={.items[*].spec.containers[*].image}",
    );
    return [...new Set(images.split(" "))].filter(
      (image) => /fluxcd|metallb|traefik/.test(image) && !CURRENT_IMAGES.includes(image),
    );
  }

  async function readAnnotations(): Promise<unknown> {
    return JSON.parse(
      await castle.kubectl("get", "nodes", "-o", "jsonpath={.items[0].metadata.annotations}"),
    );
  }

  testBeforeMove?.(() => castle);

  it("plans no restart", async () => {
    const { stdout } = await castle.try("plan", "-o", "json");
    const { nodes } = documents.CastlePlan.parse(JSON.parse(stdout));
    expect(nodes).toHaveLength(3);
    expect(nodes.filter(({ change, restarts }) => change !== "none" && restarts !== false)).toEqual([]);
    announcedRestarts = nodes.flatMap(({ name, restartedComponents = [] }) =>
      restartedComponents.map((component) => `${component}-${name}`),
    );
  });

  it("moves to the current platform by castle up: no restart, no new certificate, no outage", async () => {
    const nodes = await nodesOf(castle);
    const look = async () => ({
      orders: await countOrders(castle),
      boots: await bootsOf(castle, nodes),
      spec: await readFile(join(castle.folder, "castle.yaml"), "utf8"),
    });
    const before = await look();
    const starts = await readComponentStarts(castle, nodes);
    expect(before.orders).toBeGreaterThan(0);
    expect(await listOutdatedImages()).toHaveLength(OUTDATED_IMAGES[origin]);
    const listMoves = await watchAddressMoves(lanNamespace(castle.name), blog.ingress);
    onTestFinished(async () => {
      await listMoves();
    });
    const leave = await blog.visitors({ interval: 200, duration: HOUR_MS });
    await castle.run("up");
    await expect.poll(listOutdatedImages, EVENTUALLY).toEqual([]);
    const { answers, lost } = await leave();
    const moves = await listMoves();
    console.log(`${lost} of ${answers.length} requests failed; the address moved ${moves.length} times`);
    // Without a rollout, `up` ends after a few seconds.
    expect(answers.length).toBeGreaterThan(OUTDATED_IMAGES[origin] > 0 ? 100 : 10);
    // MetalLB moves the address when its speakers restart: docs/tasks/gitops.md#update-the-platform
    const unexplained = answers.filter((answer) => answer.outcome !== "200" && !isResetByMove(answer, moves));
    expect(unexplained, `the address moved at ${moves.join(", ")}`).toEqual([]);
    expect(await look()).toEqual(before);
    const listRestarts = async () =>
      [...(await readComponentStarts(castle, nodes))]
        .filter(([component, start]) => start !== starts.get(component))
        .map(([component]) => component);
    console.log(
      `announced: ${announcedRestarts.join(", ")}; restarted: ${(await listRestarts()).join(", ")}`,
    );
    await expect
      .poll(async () => new Set(await listRestarts()), EVENTUALLY)
      .toEqual(new Set(announcedRestarts));
    expect(await visit(castle, blog.ingress)).toEqual(page);
    await castle.kubectl("-n", "site-blog", "wait", "certificates", "--all", "--for=condition=Ready");
    expect(await castle.kubectl("get", "deployments", "-A", "-o", "name")).not.toContain("acme");
  });

  testChartFromGit(() => castle, "192.168.1.230");

  it("serves the Gateway API with the new definitions", async () => {
    const metadata = { name: "moved", namespace: "site-blog" };
    const spec = { parentRefs: [{ name: "castle", namespace: "traefik" }], hostnames: ["moved.test"] };
    const route = { apiVersion: "gateway.networking.k8s.io/v1", kind: "HTTPRoute", metadata, spec };
    const file = await castle.file("route.json", route);
    await castle.kubectl("apply", "-f", file);
    const accepted = 'jsonpath={.status.parents[*].conditions[?(@.type=="Accepted")].status}';
    await expect.poll(() => castle.kubectl("get", "-f", file, "-o", accepted), EVENTUALLY).toBe("True");
  });

  it("keeps its Talos and Kubernetes, and has nothing left to change", async () => {
    const { talos, kubernetes } = releases[origin];
    expect(await systemsOf(castle)).toEqual(Array(3).fill(`Talos (${talos}), ${kubernetes}`));
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
  });

  it("publishes its blog, and rolls back to the earlier release", async () => {
    const commit = await blog.write("After the move");
    expect(await blog.publish()).toMatchObject({ commit });
    expect(await blog.rollback(release.commit)).toMatchObject({ digest: release.digest });
  });

  it("is restored from the earlier backup, with the same certificate", async () => {
    await castle.run("restore", "newest", "--yes");
    expect(await visit(castle, blog.ingress)).toEqual(page);
  });

  it("is restored from that backup in a new lab, which lacks the older images", async () => {
    await castle.run("down", "--yes");
    await castle.run("lab", "down", "--yes");
    const { stdout, stderr } = await castle.try("restore", "newest", "--yes");
    expect(stderr + stdout).toMatch(/✓ Flux: traefik.*is restored.*castle publish blog/s);
    await expect.poll(listOutdatedImages, EVENTUALLY).toEqual([]);
  });

  const hasValues = ["de5d05f8", "2604a265", "d7571582"].includes(origin);

  it("still has the placeholders of its patch as that release applied them", async () => {
    const applied = hasValues ? { plain: "hello", escaped: ANNOTATIONS.plain } : ANNOTATIONS;
    await expect.poll(readAnnotations, EVENTUALLY).toMatchObject(applied);
  });

  // The runner counts a skipped test as a failure.
  if (origin !== "de5d05f8") return;

  it("replaces the value that the release stored without a terminal, and keeps a copy", async () => {
    castle.env["GREETING"] = "welcome";
    expect(await castle.run("up")).toContain("castle secrets get GREETING-former-");
    await expect.poll(readAnnotations, EVENTUALLY).toMatchObject({ plain: "welcome" });
  });
}
