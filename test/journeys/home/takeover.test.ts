import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { pushImage } from "../../../src/clients/registry/image-push.ts";
import { RegistryClient } from "../../../src/clients/registry/registry-client.ts";
import { lanNamespace } from "../../../src/lab/namespaces.ts";
import { waitUntilIdle } from "../../e2e/blog-castle.ts";
import { EVENTUALLY } from "../../e2e/castle-command.ts";
import { ManifestsClone } from "../../e2e/manifests-clone.ts";
import { SiteOwner } from "../../e2e/site-owner.ts";
import { OpenLoop, summarize } from "../../fixtures/open-loop/open-loop.ts";
import { renderOtherBlog, writeOtherBlogImage } from "../../fixtures/other-blog.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { SiteSource } from "../../fixtures/site-source.ts";
import { userKustomization } from "../../fixtures/user-kustomization.ts";
import { useCluster } from "../scenario.ts";
import { home, INGRESS } from "./cluster.ts";

/** Of the site, its objects, its namespace, and its folder in the repository. */
const NAME = "diary";
const MANIFEST = `${NAME}/blog.yaml`;
const HOST = `${NAME}.${home.name}.lan`;
/** The lab's own registry. */
const REGISTRY = { address: "192.168.1.1", port: 5000 };
const REPOSITORY = `takeover/${NAME}`;
const IMAGE = `${REGISTRY.address}:${REGISTRY.port}/${REPOSITORY}`;
const [OLD_PAGE, NEW_PAGE] = ["From the other pipeline", "From castle"];

describe.skipIf(!canRunLab)("a blog that another pipeline deployed on port 80", () => {
  const castle = useCluster(home);
  let site: SiteSource;
  let owner: SiteOwner;
  let manifests: ManifestsClone;
  let old: { readonly tag: string; readonly digest: string };

  const kubectl = (...args: string[]) => castle.kubectl("-n", NAME, ...args);
  const countReady = () => kubectl("get", "deployments", "-o", "jsonpath={.items[*].status.readyReplicas}");

  /** Also after a failed attempt on this cluster. */
  async function removeBlog(): Promise<void> {
    await castle.kubectl("-n", "flux-system", "delete", `kustomization/${NAME}`, "--ignore-not-found");
    await castle.kubectl("delete", `namespace/${NAME}`, "--ignore-not-found", "--timeout=240s");
  }

  /** Waits until the last pod of the other image has ended, because requests could fail until then. */
  async function expectServed(page: string, digest: string): Promise<void> {
    const listImages = async () =>
      (await kubectl("get", "pods", "-o", "jsonpath={.items[*].spec.containers[0].image}")).split(" ");
    const image = expect.stringContaining(`@${digest}`);
    await expect.poll(listImages, EVENTUALLY).toEqual([image, image]);
    expect(await kubectl("get", "--raw", `/api/v1/namespaces/${NAME}/services/${NAME}:80/proxy/`)).toContain(
      page,
    );
  }

  beforeAll(async () => {
    await removeBlog();
    const folder = await mkdtemp(join(tmpdir(), "castle-takeover-"));
    // The lab reaches no public registry, so the lock names castle's own base, which --lock renews.
    const lock = `layout: 2\nbase: castle.local/nginx-base@sha256:${"1".repeat(64)}\nbuild: none\n`;
    // The time gives each attempt its own commit, and so its own tags.
    site = await SiteSource.create({
      "index.html": OLD_PAGE,
      "castle.lock": lock,
      "since.txt": `${Date.now()}`,
    });
    const named = { name: NAME, host: HOST, source: site.folder, image: IMAGE, path: NAME, ingress: INGRESS };
    owner = await SiteOwner.create(castle, folder, named);
    const { control } = await castle.lab();
    const { host, port } = await control.call("forward", { name: "registry", targets: [REGISTRY] });
    const tag = `${NAME}-41-${await site.git("rev-parse", "HEAD")}`;
    await writeOtherBlogImage(join(folder, "image"), OLD_PAGE);
    const registry = new RegistryClient({ endpoint: `http://${host}:${port}` });
    old = { tag, digest: await pushImage(registry, join(folder, "image"), { repository: REPOSITORY, tag }) };
    manifests = await ManifestsClone.open(castle);
    await manifests.push(MANIFEST, renderOtherBlog({ name: NAME, host: HOST, image: `${IMAGE}:${tag}` }));
    await castle.kubectl("create", "namespace", NAME);
    await kubectl("create", "secret", "tls", NAME, `--key=${owner.key}`, `--cert=${owner.cert}`);
    // Flux has the commit before the Kustomization asks for its folder.
    await castle.run("reconcile");
    const sync = userKustomization({ name: NAME, source: "flux-system", path: `./${NAME}`, interval: "10m" });
    await castle.kubectl("apply", "-f", await castle.file(`${NAME}.json`, sync));
    return async () => {
      await site.remove();
      await rm(folder, { recursive: true, force: true });
    };
  });

  it("is taken over and rolled back while requests run, and none fails", async () => {
    await expect.poll(countReady, EVENTUALLY).toBe("2");
    const pace = { interval: 100, timeout: 15_000 };
    const target = { url: `https://${HOST}/`, address: INGRESS, ca: owner.cert };
    const visitors = new OpenLoop(lanNamespace(castle.name), { ...target, ...pace }, 1_200_000);
    onTestFinished(async () => void (await visitors.stop().catch(() => undefined)));
    await visitors.waitForSuccess();
    await owner.castle(["publish", "--lock"]);
    await site.commit({ "index.html": NEW_PAGE });
    await site.git("push", "-q");
    // Earlier requests may have arrived before the ingress had the route.
    const start = Date.now();

    const refused = await owner.castle(["publish"], [40]);
    expect(refused).toMatchObject({ exitCode: 40, stderr: expect.stringContaining("ports: [80]") });
    expect(await manifests.read(MANIFEST)).toContain(`image: ${IMAGE}:${old.tag}\n`);

    await site.commit({
      "castle.lock": `${await readFile(join(site.folder, "castle.lock"), "utf8")}ports: [80]\n`,
    });
    await site.git("push", "-q");
    const taken = await owner.release("publish");
    expect(taken.manifests.previous).toBe(old.tag);
    await expectServed(NEW_PAGE, taken.digest);

    expect(await owner.release("rollback")).toMatchObject(old);
    await expectServed(OLD_PAGE, old.digest);

    const { answers, lost, failures } = summarize(
      (await visitors.stop()).answers.filter(({ at }) => at >= start),
    );
    console.log(`${answers.length} requests, ${lost} failed`);
    expect({ lost, failures }).toEqual({ lost: 0, failures: {} });
    expect(answers.length).toBeGreaterThan(50);
  });

  it("is removed again", async () => {
    await removeBlog();
    await manifests.pushFiles({ [NAME]: undefined });
    await castle.run("reconcile");
    await waitUntilIdle(castle);
    expect(await castle.kubectl("-n", "flux-system", "get", "kustomizations", "-o", "name")).not.toContain(
      NAME,
    );
  });
});
