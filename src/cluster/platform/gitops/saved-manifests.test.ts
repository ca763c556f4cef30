import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { toBytes, GitRemote, gitEnvironment } from "../../../../test/fixtures/git-remote.ts";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import type { StepEvent } from "../../../support/journal/step.ts";
import { parseSpec } from "../../../spec/parse.ts";
import { Secret } from "../../../support/secret.ts";
import { createProxmoxInfrastructure } from "../../infrastructure/proxmox.ts";
import { castleHome } from "../../infrastructure/home.ts";
import { restoreManifests, saveManifests } from "./saved-manifests.ts";
import { openRepository } from "./git-access.ts";
import { publishManifests } from "./publish-manifests.ts";

const CASTLE = "clusters/fortress/castle";
const OVERRIDE = "clusters/fortress/overrides/sites/kustomization.yaml";
const NO_ACCESS = { credentials: undefined, secret: undefined, deployKey: undefined };

let remote: GitRemote;
let events: StepEvent[];
beforeEach(async () => {
  remote = await GitRemote.create();
  events = [];
});
afterEach(() => remote.remove());

/** A cluster in a lab whose Git server has this repository. */
async function labRun() {
  const parsed = parseSpec("castle: fortress\nhypervisor: lab\ngitops: {}\n", "castle.yaml");
  if ("problems" in parsed) throw new Error("the spec has problems");
  const { castle } = parsed;
  const platform = { repository: { inside: remote.url, outside: remote.url } };
  const hypervisor = { kind: "proxmox", endpoint: "", hosts: [], datastore: "", imageDatastore: "" } as const;
  return {
    castle,
    home: await castleHome(remote.folder, castle.name),
    infrastructure: {
      ...createProxmoxInfrastructure(
        castle,
        { ...hypervisor, bridge: "", insecure: false },
        () => new Secret(""),
      ),
      platform: () => Promise.resolve(platform),
    },
    store: memoryStore(),
    signal: new AbortController().signal,
    report: (event: StepEvent) => void events.push(event),
  };
}

/** What `castle up` does in the repository. */
async function publish(run: Awaited<ReturnType<typeof labRun>>) {
  const repository = await openRepository(
    run,
    gitEnvironment,
    await run.infrastructure.platform(),
    NO_ACCESS,
  );
  const files = new Map([["sites/blog.yaml", toBytes("image: placeholder\n")]]);
  const scaffolds = new Map([[OVERRIDE, toBytes("kind: Component\n")]]);
  await restoreManifests(run, repository);
  return publishManifests(
    run,
    repository,
    { folder: { path: CASTLE, files, scaffolds }, flux: [], components: [] },
    true,
  );
}

it("a recreated lab gets the user's commits back, and castle's folder is rendered again", async () => {
  const run = await labRun();
  await publish(run);
  await remote.commit({
    [OVERRIDE]: "resources: [own.yaml]\n",
    "apps/own.yaml": "kind: Secret\n",
    [`${CASTLE}/sites/blog.yaml`]: "image: release\n",
  });
  const [before, tip] = [await remote.tree(), await remote.git("rev-parse", "main")];
  await saveManifests(run, gitEnvironment);
  await remote.git("update-ref", "-d", "refs/heads/main");
  await publish(run);
  const after = await remote.tree();
  // Existing clones remain usable.
  expect(await remote.git("log", "--format=%H", "main")).toContain(tip);
  for (const path of [OVERRIDE, "apps/own.yaml"]) expect(after.get(path)).toBe(before.get(path));
  expect(await remote.git("show", `main:${CASTLE}/sites/blog.yaml`)).toBe("image: placeholder");
});

it("a cluster that never had a repository gets no warning about a lost one", async () => {
  const run = await labRun();
  await publish(run);
  expect(events).toEqual([]);
});

it("a damaged copy of the repository does not fail the publication", async () => {
  const run = await labRun();
  await publish(run);
  await saveManifests(run, gitEnvironment);
  await remote.git("update-ref", "-d", "refs/heads/main");
  await rm(join(run.home.gitops, "objects"), { recursive: true });
  await expect(publish(run)).resolves.toMatchObject({ pushed: true });
});

it("an unreachable Git server causes only a warning when the manifests are saved", async () => {
  const run = await labRun();
  await publish(run);
  await rm(remote.path, { recursive: true });
  await saveManifests(run, gitEnvironment);
  expect(events).toContainEqual(expect.objectContaining({ type: "warning" }));
});
