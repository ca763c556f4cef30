import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { pushImage } from "../../../src/clients/registry/image-push.ts";
import { checkContainer } from "../../../src/features/publish/delivery/container-check.ts";
import { readLiveRelease } from "../../../src/features/publish/delivery/live-release.ts";
import { listReleases } from "../../../src/features/publish/history.ts";
import { planRelease } from "../../../src/features/publish/publish-plan.ts";
import { publish } from "../../../src/features/publish/publish.ts";
import { rollback } from "../../../src/features/publish/rollback.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { writeFakeBase } from "../../fixtures/site-base.ts";
import { StubApi } from "../../fixtures/stub-api.ts";
import { COMMITS, MANIFEST, manifest, SITE, tagOf, World } from "./world.ts";

const onPort = (port: number, version: string) =>
  manifest(`${SITE.image}${version}`).replace("8080", String(port));
const mark = (port: number) =>
  onPort(port, ":blog-41-9f8e7d6").replace("written by castle", '{"$imagepolicy": "flux-system:blog"}');
const VALUES = `image: { repository: ${SITE.image}, tag: v1.4 }\n`;

describe.skipIf(!canRunLab)("a site that another pipeline deployed", () => {
  let registry: TestRegistry;
  let world: World;

  beforeAll(async () => {
    registry = await openRegistry();
  });
  afterAll(() => registry?.close());
  beforeEach(async () => {
    world = await World.open(registry);
  });
  afterEach(() => world.close());

  /** @returns the digest */
  async function pushOther(tag: string, port: number): Promise<string> {
    const layout = join(world.folder, `other-${port}`);
    await writeFakeBase(layout, { ports: [port] });
    return pushImage(registry.client, layout, { repository: world.repository, tag });
  }

  it("is neither pushed nor committed if it uses another port, until the hints are followed", async () => {
    await world.remote.commit({ [MANIFEST]: onPort(80, ":v1.4") });
    const refusal = {
      code: "publish/port",
      exitCode: 40,
      message: expect.stringMatching(/Deployment web \(.*blog.yaml:2\) uses port 80\n.*v1.4 stays live/),
      hint: expect.stringMatching(/ports: \[80\] in castle.lock, and add readinessProbe/),
    };
    await expect(world.publish(COMMITS.first)).rejects.toMatchObject(refusal);
    await expect(planRelease(await world.delivery(), world.options(COMMITS.first))).rejects.toMatchObject(
      refusal,
    );
    const build = async () => ({ ...(await world.packed(COMMITS.first)), ports: [8080, 80], lowPorts: [80] });
    const publishOn80 = async () => publish(await world.delivery(), world.options(COMMITS.first, { build }));
    await expect(publishOn80()).rejects.toThrow("has no readiness probe");
    expect([await world.tags(), await world.remote.commits()]).toEqual([[], 2]);
    await world.remote.commit({
      [MANIFEST]: `${onPort(80, ":v1.4")}          readinessProbe: { tcpSocket: { port: 80 } }\n`,
    });
    expect((await publishOn80()).manifests).toMatchObject({ pushed: true, previous: "v1.4" });
  });

  it("has the ports of a chart checked in the cluster, else against the live image, else with a warning", async () => {
    await world.remote.commit({ [MANIFEST]: VALUES });
    const rendered = {
      deployments: parse(onPort(8080, ":v1.4")),
      services: {
        metadata: { name: "door", namespace: "site-blog" },
        spec: { selector: { app: "web" }, ports: [{ port: 81 }] },
      },
    };
    const stub = await StubApi.open((_method, path) => ({
      body: { items: [path.endsWith("/services") ? rendered.services : rendered.deployments] },
    }));
    onTestFinished(() => stub.close());
    const [delivery, packed] = [await world.delivery(), await world.packed(COMMITS.first)];
    const live = await readLiveRelease(delivery, await delivery.manifests.repository.fetchTip());
    await expect(checkContainer({ ...delivery, cluster: { api: stub.api } }, live, packed)).rejects.toThrow(
      "Service door (in the cluster) uses port 81",
    );
    expect(await checkContainer(delivery, live, packed)).toEqual([
      expect.stringContaining("Could not find out"),
    ]);
    await pushOther("v1.4", 3000);
    await expect(checkContainer(delivery, live, packed)).rejects.toThrow("the live image uses port 3000");
  });

  const PATCHED = `resources: [blog.yaml]
patches:
  - target: { kind: Deployment }
    patch: |
      - { op: replace, path: /spec/template/spec/containers/0/ports/0/containerPort, value: 81 }
`;
  const VARIABLE = `${onPort(8080, ":v1.4")}          livenessProbe: { tcpSocket: { port: "\${PORT}" } }\n`;

  it.each([
    ["a chart's values", { [MANIFEST]: `${VALUES}service: { port: 80, targetPort: 81 }\n` }],
    ["a chart's only port", { [MANIFEST]: `${VALUES}service:\n  port: 81\n` }],
    [
      "an inline patch",
      { [MANIFEST]: onPort(8080, ":v1.4"), "clusters/fortress/kustomization.yaml": PATCHED },
    ],
  ])("is refused for a port in %s, without a cluster", async (_what, files) => {
    await world.remote.commit(files);
    await expect(world.publish(COMMITS.first)).rejects.toThrow(/fortress\/\w+.yaml uses port 81/);
  });

  it("has a port that is a variable checked against the live image, else with a warning", async () => {
    await world.remote.commit({ [MANIFEST]: VARIABLE });
    const plan = async () => planRelease(await world.delivery(), world.options(COMMITS.first));
    expect((await plan()).warnings).toEqual([expect.stringContaining("Could not find out")]);
    await pushOther("v1.4", 3000);
    await expect(plan()).rejects.toThrow("the live image uses port 3000");
  });

  const withSetting = (setting: string, version = ":v1.4") => ({
    [MANIFEST]: `${onPort(8080, version)}          ${setting.replaceAll("\n", "\n          ")}\n`,
  });
  const READ_ONLY = "securityContext: { readOnlyRootFilesystem: true }";
  const MOUNT = "volumeMounts: [{ name: own, mountPath: /etc/nginx/conf.d/ }]";

  it.each([
    ["livenessProbe: { httpGet: { path: /ping, port: http } }", "tcpSocket: { port: http }"],
    ["readinessProbe: { httpGet: { scheme: HTTPS, port: 8080 } }", "tcpSocket: { port: 8080 }"],
    ["startupProbe: { exec: { command: [caddy, version] } }", "tcpSocket: { port: 8080 }"],
    [READ_ONLY, "emptyDir at /tmp"],
    [MOUNT, "--push-only"],
    ["args: [--root, /public]", "--push-only"],
  ])("is refused with %s, which was written for the other image", async (setting, hint) => {
    await world.remote.commit(withSetting(setting));
    await expect(world.publish(COMMITS.first)).rejects.toMatchObject({
      code: "publish/container",
      exitCode: 40,
      hint: expect.stringContaining(hint),
    });
    expect([await world.tags(), await world.remote.commits()]).toEqual([[], 2]);
  });

  it.each([
    "livenessProbe: { httpGet: { path: /healthz, port: http } }",
    "livenessProbe: { httpGet: { path: '/posts/quorum?probe', port: http } }",
    `${READ_ONLY}\nvolumeMounts: [{ name: tmp, mountPath: /tmp }]`,
    "command: [nginx, -g, daemon off;]",
  ])("is taken over with %s", async (setting) => {
    await world.remote.commit(withSetting(setting));
    expect((await world.publish(COMMITS.first)).warnings).toEqual([]);
  });

  it("keeps a mounted configuration once its owner has committed castle's image by hand", async () => {
    await world.remote.commit(withSetting(MOUNT));
    const options = world.options(COMMITS.first, { pushOnly: true });
    const { tag, warnings } = await publish(await world.delivery(), options);
    expect(warnings).toContainEqual(expect.stringContaining("/etc/nginx/conf.d"));
    await world.remote.commit(withSetting(MOUNT, `:${tag}`));
    expect((await world.publish(COMMITS.second)).manifests.previous).toBe(tag);
  });

  it("is rolled back after the image has moved to a Kustomization", async () => {
    await pushOther("v1.4", 8080);
    await world.remote.commit({ [MANIFEST]: onPort(8080, ":v1.4") });
    const { tag, digest } = await world.publish(COMMITS.first);
    await world.remote.commit({
      [MANIFEST]: onPort(8080, ""),
      "clusters/fortress/kustomization.yaml": `resources: [blog.yaml]\nimages: [{ name: ${SITE.image}, newTag: "${tag}@${digest}" }]\n`,
    });
    expect(await rollback(await world.delivery(), undefined)).toMatchObject({ tag: "v1.4" });
  });

  it.each([":v1.4", ":blog-20260131", ":blog-9876543210", ":sha-9f8e7d6", ":latest@DIGEST", "@DIGEST"])(
    "is rolled back to %s, and no further",
    async (version) => {
      const [, tag = ""] = /^:([^@]+)/.exec(version) ?? [];
      // It declares another port than the one that it was deployed with.
      const digest = await pushOther(tag || "v0", 80);
      if (tag === "latest") await pushOther(tag, 81);
      await world.remote.commit({ [MANIFEST]: onPort(8080, version.replace("DIGEST", digest)) });
      await world.publish(COMMITS.first);
      expect(await listReleases(await world.delivery())).toMatchObject([
        { tag: tagOf(COMMITS.first), live: true },
        { tag, digest, live: false, registry: "there" },
      ]);
      expect(await rollback(await world.delivery(), undefined)).toMatchObject({ tag, digest });
      expect(await world.manifest()).toContain(`image: ${SITE.image}${tag && `:${tag}`}@${digest} #`);
      await expect(rollback(await world.delivery(), undefined)).rejects.toThrow("no release before");
      await world.publish(COMMITS.second);
      expect(await rollback(await world.delivery(), tag || digest)).toMatchObject({ digest });
    },
  );

  it("is not rolled back to an image that does not listen on today's port", async () => {
    await pushOther("v1.4", 80);
    await world.remote.commit({ [MANIFEST]: onPort(80, ":v1.4") });
    await world.remote.commit({ [MANIFEST]: onPort(8080, ":v1.4") });
    await world.publish(COMMITS.first);
    await expect(rollback(await world.delivery(), undefined)).rejects.toMatchObject({
      code: "publish/port",
      message: expect.stringMatching(/^v1.4 listens on port 80, but .* uses port 8080/),
    });
    expect(await world.manifest()).toContain(tagOf(COMMITS.first));
  });

  it.each([MOUNT, "args: [--root, /public]"])(
    "is not rolled back to an image without its %s",
    async (setting) => {
      await pushOther("v1.4", 8080);
      await world.remote.commit(withSetting(setting));
      const { tag } = await publish(await world.delivery(), world.options(COMMITS.first, { pushOnly: true }));
      await world.remote.commit({ [MANIFEST]: onPort(8080, `:${tag}`) });
      await expect(rollback(await world.delivery(), undefined)).rejects.toMatchObject({
        code: "publish/container",
        hint: expect.stringContaining("git show"),
      });
      expect(await world.manifest()).toContain(tag);
      await world.remote.commit(withSetting(setting, `:${tag}`));
      expect(await rollback(await world.delivery(), undefined)).toMatchObject({ tag: "v1.4" });
    },
  );

  it("gets a sortable tag and no commit with --push-only, and has its port checked", async () => {
    const push = async () =>
      publish(await world.delivery(), world.options(COMMITS.first, { pushOnly: true }));
    await world.remote.commit({ [MANIFEST]: mark(80) });
    await expect(push()).rejects.toMatchObject({ code: "publish/port" });
    await world.remote.commit({ [MANIFEST]: mark(8080) });
    const receipt = await push();
    const tag = "blog-1769839200-111111111111";
    expect(receipt).toMatchObject({ outcome: "pushed", tag, manifests: { pushed: false }, warnings: [] });
    expect(await registry.client.digest(world.repository, tag)).toBe(receipt.digest);
    expect((await push()).registry?.written).toBe(false);
    expect(await world.remote.commits()).toBe(3);
    await pushOther(tag, 80);
    await expect(push()).rejects.toMatchObject({ code: "publish/tag-taken" });
  });

  it("names gitops.path if the manifest is not below it", async () => {
    await world.remote.commit({ [MANIFEST]: undefined, "apps/blog.yaml": onPort(8080, ":v1.4") });
    await expect(world.publish(COMMITS.first)).rejects.toThrow(
      /below clusters\/fortress \(gitops.path\)[^]*whatever was live stays live/,
    );
  });
});
