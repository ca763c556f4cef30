import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { BlogCastle } from "./blog-castle.ts";
import { CastleCommand, EVENTUALLY, statusShape } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { fetchPage } from "./page-visit.ts";

const NO_VIP = "network: { vip: off }\n";
const formatNodes = (keys: string) => `nodes: { controlPlanes: { workloads: true, ${keys} } }\n`;

describe.skipIf(!canRunLab)("clusters without workers", () => {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let published: string;

  const readPage = async () => (await fetchPage(castle, blog.ingress)).body;
  const expectHealthy = () =>
    expect.poll(() => castle.try("health"), EVENTUALLY).toMatchObject({ exitCode: 0 });
  const list = async (field: string, ...args: string[]) =>
    (await castle.kubectl("get", ...args, `-o=jsonpath={.items[*].${field}}`)).split(" ");

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-small");
    blog = await BlogCastle.create(castle, NO_VIP + formatNodes("count: 1"));
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("one node without a VIP publishes and serves the blog", async () => {
    const placeholder = await readPage();
    expect((await blog.publish()).pods).toHaveLength(1);
    await expect.poll(readPage, EVENTUALLY).not.toBe(placeholder);
    published = await readPage();
  });

  it("is healthy, plans no change, and has its API at the node's address", async () => {
    await expectHealthy();
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
    expect(await castle.run("status")).toMatch(/is healthy.*No VIP: the API is at 192\.168\.1\.211/s);
    expect(await castle.run("kubeconfig", "--lan")).toContain("server: https://192.168.1.211:6443");
  });

  it("restarts for a change, despite a budget that one node cannot keep", async () => {
    await castle.kubectl(
      "-n",
      "kube-system",
      "create",
      "pdb",
      "dns",
      "--selector=k8s-app=kube-dns",
      "--min-available=1",
    );
    await castle.spec(`gitops: {}\n${NO_VIP}${formatNodes("count: 1, cores: 3")}`);
    const { exitCode, stdout, stderr } = await castle.try("up");
    expect(exitCode, `${stdout}\n${stderr}`).toBe(0);
    expect(stdout + stderr).toContain("despite PodDisruptionBudget kube-system/dns");
    expect(await readPage()).toBe(published);
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
    await expectHealthy();
  });

  it("refuses a VIP, and names the rebuild", async () => {
    await castle.spec(`gitops: {}\n${formatNodes("count: 3, cores: 3")}`);
    expect((await castle.try("up")).stderr).toMatch(/API is at 192\.168\.1\.211.*castle rebuild/s);
  });

  it("rebuilt as three control planes, it serves the same release from two of them", async () => {
    await castle.run("rebuild", "--yes");
    expect(await readPage()).toBe(published);
    await expectHealthy();
    const { nodes, etcd, vip } = await castle.ask(statusShape, "status");
    expect([nodes.length, etcd.voters.length]).toEqual([3, 3]);
    expect(etcd.voters).toContain(vip.holder);
    for (const namespace of ["traefik", "site-blog"])
      expect(new Set(await list("spec.nodeName", "pods", "-n", namespace)).size).toBe(2);
  });
});
