import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { GitRemote, gitEnvironment } from "../../../test/fixtures/git-remote.ts";
import { memoryStore } from "../../../test/fixtures/memory-store.ts";
import { smallSources } from "../../../test/fixtures/platform-sources.ts";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import { labels } from "../../manifests/platform/labels.ts";
import { parseSpec } from "../../spec/parse.ts";
import { Secret } from "../../support/secret.ts";
import { createProxmoxInfrastructure } from "../infrastructure/proxmox.ts";
import { castleHome } from "../infrastructure/home.ts";
import { confirmLossesEarly, preparePlatform } from "./prepare-platform.ts";
import { renderForRepository, renderManifests } from "./gitops/manifests.ts";
import { openRepository } from "./gitops/git-access.ts";
import { publishManifests } from "./gitops/publish-manifests.ts";
import { assertFolderReplaceable, planPlatform } from "./gitops/plan.ts";

const SPEC = `castle: fortress
hypervisor: { proxmox: { endpoint: "https://pve.lan:8006", node: pve } }
network: { cidr: 192.168.1.0/24, gateway: 192.168.1.1, vip: 192.168.1.210 }
nodes: { controlPlanes: { count: 3, from: 192.168.1.211 } }
gitops: { repository: https://git.lan/k8s.git }
`;
let remote: GitRemote;
let events: StepEvent[];

beforeEach(async () => {
  remote = await GitRemote.create();
  events = [];
});
afterEach(() => remote.remove());

/** A cluster on Proxmox whose repository is this one. */
async function runOn(repository: string, overwrite = false, more = "") {
  const parsed = parseSpec(SPEC + more, "castle.yaml");
  if ("problems" in parsed) throw new Error("the spec has problems");
  const { hypervisor, gitops } = parsed.castle;
  if (hypervisor.kind !== "proxmox" || gitops === undefined) throw new Error("the spec is for Proxmox");
  const castle = { ...parsed.castle, gitops: { ...gitops, repository } };
  for (const [path, text] of Object.entries(smallSources)) {
    await mkdir(dirname(join(remote.folder, path)), { recursive: true });
    await writeFile(join(remote.folder, path), text);
  }
  const names = ["flux-manifests", "metallb-manifests", "traefik-crds"];
  return {
    castle,
    home: await castleHome(remote.folder, castle.name),
    infrastructure: createProxmoxInfrastructure(castle, hypervisor, () => new Secret("")),
    store: memoryStore(),
    programs: { talosctl: "", terraform: { command: "", version: "" } },
    timeout: 60_000,
    now: () => new Date(),
    signal: new AbortController().signal,
    report: (event: StepEvent) => void events.push(event),
    platform: {
      manifests: Object.fromEntries(names.map((name) => [name, join(remote.folder, name)])),
      placeholder: { pages: "", provideBase: async () => "" },
      environment: gitEnvironment,
      overwrite,
    },
  };
}

it("manual edits in castle's folder block wiping nodes, unless --overwrite is set", async () => {
  const run = await runOn(remote.url);
  const { castle, platform } = run;
  const infrastructure = await run.infrastructure.platform();
  const blueprint = await renderManifests(castle, platform.manifests, infrastructure, false);
  const access = { credentials: undefined, secret: undefined, deployKey: undefined };
  const repository = await openRepository(run, platform.environment, infrastructure, access);
  await publishManifests(run, repository, blueprint, false);
  await expect(assertFolderReplaceable(run)).resolves.toBeUndefined();
  const path = "clusters/fortress/castle/flux-system/order.yaml";
  await remote.commit({ [path]: "mine: true\n" });
  await expect(assertFolderReplaceable(run)).rejects.toMatchObject({
    code: "platform/hand-edited",
    message: expect.stringMatching(/order\.yaml was edited[^]*\+mine: true/),
    hint: expect.stringContaining("--overwrite"),
  });
  await expect(assertFolderReplaceable(await runOn(remote.url, true))).resolves.toBeUndefined();
});

it("an unreachable repository causes only a warning in the check for manual edits", async () => {
  await assertFolderReplaceable(await runOn("http://127.0.0.1:9/k8s.git"));
  expect(events).toContainEqual(expect.objectContaining({ type: "warning" }));
});

it("a Kustomize tree in the apps folder is neither deployed nor changed", async () => {
  const run = await runOn(remote.url);
  const listPaths = async () =>
    (await planPlatform(run, run.platform)).changes.map(({ path }) => path).join();
  expect(await listPaths()).toMatch(/folders\.yaml.*\/apps\/Chart\.yaml/);
  await remote.commit({ "clusters/fortress/apps/kustomization.yaml": "resources: []\n" });
  expect(await listPaths()).not.toMatch(/folders\.yaml|\/apps\//);
});

it("a tree with a FluxInstance gets no second Flux and no second Kustomization", async () => {
  const instance = "kind: FluxInstance\nmetadata: { name: flux }\nspec: { sync: { path: home } }\n";
  await remote.commit({ "home/flux.yaml": instance });
  const plain = await runOn(remote.url);
  const run = { ...plain, castle: { ...plain.castle, gitops: { ...plain.castle.gitops, apps: ["home"] } } };
  const endpoints = await run.infrastructure.platform();
  const access = { credentials: undefined, secret: undefined, deployKey: undefined };
  const repository = await openRepository(run, gitEnvironment, endpoints, access);
  const tip = await repository.fetchTip();
  const rendered = await renderForRepository(run, { ...run.platform, endpoints, access, repository, tip });
  const files = [...rendered.folder.files.keys()];
  expect(files).toEqual(
    expect.arrayContaining(["castle-sync/order.yaml", "castle-helm/helm-controller.kept"]),
  );
  expect(files.filter((path) => /^flux-system|trees/.test(path))).toEqual([]);
  expect(
    rendered.flux.filter(({ kind, metadata }) => kind === "Deployment" || metadata.name === "flux-system"),
  ).toEqual([]);
  expect(rendered.start?.root).toMatchObject([{ kind: "GitRepository" }, { spec: { path: "./home" } }]);
  await publishManifests(run, repository, rendered, false);
  expect((await planPlatform(run, run.platform)).changes).toEqual([]);
});

type Run = Awaited<ReturnType<typeof runOn>>;

const publish = (run: Run, confirm?: () => Promise<boolean>) =>
  preparePlatform({ ...run, confirm }, run.platform);

const withPath = (run: Run, path: string, name = "fortress") => ({
  ...run,
  castle: { ...run.castle, name, gitops: { ...run.castle.gitops, path } },
});

/** The cluster responds, and lists a Flux that follows clusters/fortress, but only this often. */
async function withFlux(run: Run, answers = Infinity): Promise<Run> {
  const root = {
    metadata: { name: "flux-system", namespace: "flux-system", labels: labels("", "") },
    spec: { path: "./clusters/fortress/castle/flux-system" },
  };
  const server = await StubApi.open((_, url) => {
    if (/\/deployments(?:\?|$)/.test(url)) return { body: { items: [] } };
    return /\/kustomizations(?:\?|$)/.test(url) && answers-- > 0 ? { body: { items: [root] } } : undefined;
  });
  onTestFinished(() => server.close());
  await run.store.put({ kubeconfig: server.kubeconfig });
  const api = async () => [{ host: "127.0.0.1", port: server.port }] as const;
  return { ...run, infrastructure: { ...run.infrastructure, api } };
}

const pathRefusal = (flag: string) => ({
  code: "lifecycle/needs-yes",
  message: expect.stringMatching(/new platform in other.*clusters\/fortress/),
  hint: expect.stringMatching(`git pull.*${flag}`),
});

describe("a gitops.path that differs from the cluster's folder in the repository", () => {
  let run: Run;

  beforeEach(async () => {
    await publish(await runOn(remote.url));
    run = withPath(await runOn(remote.url), "other");
  });

  it("is refused before a push and before a wipe while the cluster does not respond", async () => {
    await expect(publish(run)).rejects.toMatchObject(pathRefusal("--yes"));
    await expect(assertFolderReplaceable(run)).rejects.toMatchObject(pathRefusal("--overwrite"));
    expect((await planPlatform(run, run.platform)).previous).toEqual({
      path: "clusters/fortress",
      moves: false,
    });
  });

  it("says that Flux deletes what the overrides add", async () => {
    await expect(publish(run)).rejects.toThrow("Flux deletes the objects that those overrides add");
  });

  it("is asked about once, and the previous folder stays", async () => {
    const confirm = vi.fn<() => Promise<boolean>>(async () => true);
    await publish(run, confirm);
    const { repository, publication } = await publish(run, confirm);
    expect(confirm).toHaveBeenCalledOnce();
    expect(await repository.entries(publication, "clusters/fortress/overrides")).not.toEqual([]);
  });

  it("only causes a warning with --overwrite", async () => {
    await publish({ ...run, platform: { ...run.platform, overwrite: true } });
    expect(events).toContainEqual({ type: "warning", message: pathRefusal("").message });
  });

  it("moves the folders that Flux reads, even if the cluster responds only once", async () => {
    run = await withFlux(run, 1);
    const { repository, publication } = await publish(run);
    expect(await repository.entries(publication, "clusters/fortress")).toEqual([]);
  });

  it("is refused before etcd is replaced, because no cluster names the previous folder afterward", async () => {
    run = await withFlux(run);
    await assertFolderReplaceable(run);
    await expect(assertFolderReplaceable(run, { replacesEtcd: true })).rejects.toMatchObject(
      pathRefusal("--overwrite"),
    );
  });

  it("is not assumed if Flux follows the same path, and only castle's record is missing", async () => {
    await remote.commit({ "clusters/fortress/castle/.castle.json": undefined });
    const same = await withFlux(await runOn(remote.url));
    expect((await planPlatform(same, same.platform)).previous).toBeUndefined();
  });

  it("is refused before a wipe, and warned of before a push, if a squashed history names no cluster", async () => {
    const person = ["-c", "user.name=Person", "-c", "user.email=person@example.org"];
    const squashed = await remote.git(...person, "commit-tree", "-m", "Start over", "main^{tree}");
    await remote.git("update-ref", "refs/heads/main", squashed.trim());
    await expect(assertFolderReplaceable(run)).rejects.toMatchObject(pathRefusal("--overwrite"));
    await expect(assertFolderReplaceable(run)).rejects.toThrow("which may be this cluster's");
    await publish(run);
    expect(events).toContainEqual(
      expect.objectContaining({ type: "warning", message: pathRefusal("").message }),
    );
  });

  it("does not concern another cluster in the same repository", async () => {
    expect((await publish(withPath(run, "other", "fort"))).publication.pushed).toBe(true);
    // Git takes the second cluster's record for a copy of the first one's.
    const third = withPath(run, "third");
    expect((await planPlatform(third, run.platform)).previous?.path).toBe("clusters/fortress");
    await remote.commit({ "clusters/fortress/castle/.castle.json": undefined });
    expect((await planPlatform(third, run.platform)).previous).toBeUndefined();
  });
});

const listStopped = async (run: Run) => (await planPlatform(run, run.platform)).stoppedAlerts;

const checkOut = (keys?: string, overwrite = false) =>
  runOn(
    remote.url,
    overwrite,
    keys === undefined ? "" : `registry: registry.lan/home\nmonitoring: { prometheus: true, ${keys} }`,
  );

describe("a checkout that lacks alerts of the repository", () => {
  const HEARTBEAT = 'heartbeat: "https://beat.lan/a"';
  const NTFY = 'receivers: { ntfy: "https://ntfy.lan/home" }';
  const WEBHOOK = 'webhook: "https://hook.lan"';

  beforeEach(async () => {
    await publish(await checkOut(`${HEARTBEAT}, ${NTFY}, ${WEBHOOK}`));
  });

  it.each([
    [`${WEBHOOK}, ${HEARTBEAT}`, ["monitoring.receivers.ntfy"]],
    [undefined, ["monitoring.webhook", "monitoring.receivers.ntfy", "monitoring.heartbeat"]],
  ])("with %s, is refused before a push and before a wipe", async (keys, stopped) => {
    const run = await checkOut(keys);
    const refusal = (flag: string) => ({
      code: "lifecycle/needs-yes",
      message: expect.stringContaining(`stop the alerts of ${stopped.join(" and ")}`),
      hint: expect.stringMatching(`git pull.*${flag}`),
    });
    await expect(publish(run)).rejects.toMatchObject(refusal("--yes"));
    await expect(assertFolderReplaceable(run)).rejects.toMatchObject(refusal("--overwrite"));
    expect(await listStopped(run)).toEqual(stopped);
  });

  it("finds them in the folder that Flux reads, if gitops.path has changed", async () => {
    expect(await listStopped(await withFlux(withPath(await checkOut(), "other")))).toHaveLength(3);
  });

  it("is refused before nodes change, unless the repository does not respond or a warning suffices", async () => {
    await expect(confirmLossesEarly(await withFlux(await checkOut()))).rejects.toThrow("stop the alerts");
    events = [];
    for (const run of [await runOn(`${remote.url}-gone`), await checkOut(`${HEARTBEAT}, ${NTFY}`)])
      await confirmLossesEarly(await withFlux(run));
    expect(events).toEqual([]);
  });

  it("removes them after a confirmation", async () => {
    const [run, confirm] = [await checkOut(), vi.fn<() => Promise<boolean>>(async () => true)];
    await publish(run, confirm);
    expect(confirm).toHaveBeenCalledOnce();
    expect(await listStopped(run)).toBeUndefined();
  });

  it("removes them with --overwrite, and warns", async () => {
    const run = await checkOut(`${WEBHOOK}, ${NTFY}`, true);
    await assertFolderReplaceable(run);
    await publish(run);
    expect(events).toContainEqual({
      type: "warning",
      message: "This will stop the alerts of monitoring.heartbeat",
    });
  });

  it("only warns about the webhook, which scripts remove without --yes", async () => {
    const run = await checkOut(`${HEARTBEAT}, ${NTFY}`);
    await assertFolderReplaceable(run);
    await publish(run);
    expect(events).toContainEqual({
      type: "warning",
      message: "This will stop the alerts of monitoring.webhook",
    });
  });
});
