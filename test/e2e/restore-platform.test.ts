import { cp } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { canRunLab } from "../fixtures/parts.ts";
import { BlogCastle, releasedShape } from "./blog-castle.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { ManifestsClone } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { fetchPage } from "./page-visit.ts";
import { componentOverride } from "./person-git.ts";

const NAME = "t-restore";
const NODES = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\n";
const backupShape = z.object({ name: z.string() });
const restoredShape = z.object({ workloads: z.array(z.object({ object: z.string(), command: z.string() })) });

describe.skipIf(!canRunLab)("recovery of a cluster with a published site", () => {
  let first: CastleCommand;
  let castle: CastleCommand;
  let blog: BlogCastle;
  let published: string;

  const readPage = async () => (await fetchPage(castle, blog.ingress)).body;
  const locateImage = (name: string) =>
    join(castle.labs.state, "registry/docker/registry/v2/repositories", name);
  const provideShopImage = () => cp(locateImage("placeholder"), locateImage("shop"), { recursive: true });
  const waitForShop = () =>
    castle.kubectl("wait", "deployment/shop", "--for=condition=Available", "--timeout=4m");
  const takeBackup = async () => {
    const folder = join(first.folder, "kept");
    return join(folder, (await castle.ask(backupShape, "backup", "--to", folder)).name);
  };
  /** Publishes the site and deletes its image from the lab's registry. @returns a function that puts it back */
  const loseRelease = async () => {
    const { digest } = await castle.ask(releasedShape, "publish");
    const { control, descriptor } = await castle.lab();
    const registry = new URL(descriptor.lan.registry);
    const targets = [{ address: registry.hostname, port: Number(registry.port) }];
    const { host, port } = await control.call("forward", { name: "registry", targets });
    const url = `http://${host}:${port}/v2/${NAME}/blog/manifests/${digest}`;
    const type = "application/vnd.oci.image.manifest.v1+json";
    const body = await (await fetch(url, { headers: { accept: type } })).text();
    expect((await fetch(url, { method: "DELETE" })).status).toBe(202);
    return () => fetch(url, { method: "PUT", headers: { "content-type": type }, body });
  };
  const runPrinted = async (line: string) => {
    for (const command of line.replace("FOLDER", blog.source).replaceAll('"', "").split(" && ")) {
      await castle.run(...command.split(" ").slice(1));
    }
  };

  beforeAll(async () => {
    first = await CastleCommand.prepare(NAME);
    castle = first;
    blog = await BlogCastle.create(castle, NODES);
    await provideShopImage();
    await castle.kubectl("create", "deployment", "shop", "--image=castle.local/shop:v1");
    await waitForShop();
  });
  afterAll(async () => {
    if (castle !== first) await castle.remove();
    await first.remove();
  });

  stopAfterFailure();

  it("reconcile brings a deleted object back although Git has nothing new", async () => {
    const list = () => castle.kubectl("get", "l2advertisements", "-A", "-o", "name");
    expect(await castle.kubectl("delete", "l2advertisements", "-A", "--all")).toContain("deleted");
    expect(await castle.run("reconcile")).toMatch(/has nothing new\nApplied again.*metallb/);
    expect(await list()).toContain("l2advertisement");
  });

  it("a restore from only spec, backup and identity names what is missing, and its commands work", async () => {
    await blog.publish();
    published = await readPage();
    const backup = await takeBackup();
    await castle.run("down", "--yes");
    await castle.run("lab", "down", "--yes");
    castle = await first.elsewhere();
    await cp(join(first.folder, "config/castle/identity"), join(castle.folder, "config/castle/identity"));
    const { exitCode, stdout, stderr } = await castle.try("restore", backup, "--yes", "-o", "json");
    expect(exitCode, `${stdout}\n${stderr}`).toBe(3);
    const { workloads } = restoredShape.parse(JSON.parse(stdout));
    expect(workloads.map(({ object }) => object)).toEqual([
      "Deployment site-blog/web",
      "Deployment default/shop",
    ]);
    const [title = ""] = /<title>.*?<\/title>/s.exec(published) ?? [];
    expect(await readPage()).not.toContain(title);
    await provideShopImage();
    for (const { command } of workloads) await runPrinted(command);
    await waitForShop();
    expect(await readPage()).toContain(title);
  });

  it("a restore finishes if Git names a release that the registry has lost", async () => {
    await loseRelease();
    published = await readPage();
    const backup = await takeBackup();
    // A restore alone would keep the nodes' copy of the image.
    await castle.run("reset", "--yes");
    const { exitCode, stdout, stderr } = await castle.try("restore", backup, "--yes");
    expect(exitCode, `${stdout}\n${stderr}`).toBe(3);
    expect(stderr).not.toMatch(/✓ (Flux: sites|Pages|Health checks)/);
    const [, command = ""] = /Site blog cannot pull .*\n {2}→ (.*)/.exec(stdout) ?? [];
    expect(command, `${stdout}\n${stderr}`).toContain("castle publish blog");
    await runPrinted(command);
    expect(await readPage()).toBe(published);
  });

  it("up retries the pulls of an earlier attempt, whose deadline has passed", async () => {
    const putBack = await loseRelease();
    const override = componentOverride(
      { kind: "Deployment", name: "web" },
      "{ op: add, path: /spec/template/spec/containers/0/imagePullPolicy, value: Always }\n      - { op: add, path: /spec/progressDeadlineSeconds, value: 10 }",
    );
    await (await ManifestsClone.open(castle)).push(
      `clusters/${NAME}/overrides/sites/kustomization.yaml`,
      override,
    );
    expect((await castle.try("reconcile")).stderr).toMatch(/platform\/stalled|kubernetes\/not-ready/);
    const get = (...args: string[]) => castle.kubectl("-n", "site-blog", "get", ...args);
    await expect
      .poll(() => get("deployment/web", "-o", "yaml"), EVENTUALLY)
      .toContain("ProgressDeadlineExceeded");
    expect((await putBack()).status).toBe(201);
    await castle.run("up");
    expect(await get("deployment/web", "-o", "yaml")).toContain("NewReplicaSetAvailable");
  });
});
