import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { loadPlatformInputs } from "../../src/cluster/config/platform-inputs.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import { castleHome } from "../../src/cluster/infrastructure/home.ts";
import { createProxmoxInfrastructure } from "../../src/cluster/infrastructure/proxmox.ts";
import { getNode } from "../../src/features/nodes/replace.ts";
import { planScaleEdit } from "../../src/cluster/node/spec-edit.ts";
import { openRepository } from "../../src/cluster/platform/gitops/git-access.ts";
import { renderManifests } from "../../src/cluster/platform/gitops/manifests.ts";
import { publishManifests } from "../../src/cluster/platform/gitops/publish-manifests.ts";
import type { ExtraDisk } from "../../src/clients/machines/disks.ts";
import type { UpgradeTools } from "../../src/features/upgrade/options.ts";
import { createUpgradeTools } from "../../src/features/upgrade/tools.ts";
import { known } from "../../src/spec/known.ts";
import { Secret } from "../../src/support/secret.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";
import { GitRemote, gitEnvironment } from "../fixtures/git-remote.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { canRunLab, partsStore } from "../fixtures/parts.ts";
import { PROXMOX_SPEC } from "../fixtures/proxmox-spec.ts";
import { StubApi } from "../fixtures/stub-api.ts";
import { talosconfig } from "../fixtures/talos/node.ts";

const SPEC = PROXMOX_SPEC.replace("11 } }", "11 }, workers: { count: 1, from: 192.168.1.21 } }");

const refusal = (command: string) => ({
  code: "platform/hand-edited",
  hint: expect.stringMatching(`overwrite them: ${command}$`),
});

// Proxmox does not respond, so a step that touches a machine fails with another error.
describe.skipIf(!canRunLab)("an upgrade with manual changes in castle's folder", () => {
  let remote: GitRemote;
  let run: CastleRun;
  let tools: UpgradeTools;
  let path: string;
  let kubernetes: StubApi;
  let extraDisks: readonly ExtraDisk[];

  const scale = async (workers: number) =>
    tools.scale(
      run,
      await planScaleEdit(run, { path, text: SPEC, file: "castle.yaml" }, { counts: { workers } }),
    );
  const replace = () => tools.replaceNode(run, getNode(run, "home-worker-1"));

  beforeAll(async () => {
    remote = await GitRemote.create();
    path = join(remote.folder, "castle.yaml");
    await writeFile(path, SPEC);
    const env = { ...gitEnvironment, CASTLE_PARTS: partsStore.objects.root };
    const loaded = await loadCastle(fakeTerminal({ cwd: remote.folder, env }).context, path);
    const { gitops, hypervisor } = loaded.castle;
    if (hypervisor.kind !== "proxmox" || gitops === undefined) throw new Error("expected Proxmox and gitops");
    const castle = { ...loaded.castle, gitops: { ...gitops, repository: remote.url } };
    const context = { ...loaded, castle };
    const real = createProxmoxInfrastructure(castle, hypervisor, () => new Secret(""));
    const proxmox = await real.provider(undefined);
    const disks = { ...known(proxmox.disks), listExtra: async () => extraDisks, listAdopted: async () => [] };
    const provider = { ...proxmox, disks };
    kubernetes = await StubApi.open((_, url) =>
      /\/(?:persistentvolumes|nodes|pods|deployments)(?:\?|$)/.test(url)
        ? { body: { items: [] } }
        : undefined,
    );
    const infrastructure = {
      ...real,
      provider: async () => provider,
      api: async () => [{ host: "127.0.0.1", port: kubernetes.port }] as const,
      // The real one probes the host's network.
      occupant: async () => undefined,
    };
    const home = await castleHome(remote.folder, castle.name);
    const programs = { talosctl: "", terraform: { command: "", version: "" } };
    run = { ...context, home, infrastructure, programs, store: memoryStore(), timeout: 60_000 };
    await run.store.put({ talosconfig: talosconfig("fortress"), kubeconfig: kubernetes.kubeconfig });
    tools = createUpgradeTools(context, undefined);
    const [{ manifests }, endpoints] = [
      await loadPlatformInputs(context, false),
      await infrastructure.platform(),
    ];
    const access = { credentials: undefined, secret: undefined, deployKey: undefined };
    const repository = await openRepository(run, env, endpoints, access);
    await publishManifests(
      run,
      repository,
      await renderManifests(castle, manifests, endpoints, false),
      false,
    );
    await remote.commit({ "clusters/home/castle/flux-system/order.yaml": "mine: true\n" });
  });
  afterAll(async () => {
    kubernetes.close();
    await remote.remove();
  });
  beforeEach(() => {
    extraDisks = [];
  });

  it.each([
    ["a lost node", replace],
    ["the spare worker", () => scale(0)],
  ])("names the data of %s before it suggests a command that deletes it", async (_, change) => {
    extraDisks = [{ node: "home-worker-1", volume: "local-lvm:photos", key: "scsi5" }];
    await expect(change()).rejects.toMatchObject({ code: "infra/extra-disks" });
  });

  it("refuses before it deletes the machine of a lost node", async () => {
    await expect(replace()).rejects.toMatchObject(refusal("castle replace home-worker-1 --overwrite"));
  });

  it.each([
    [2, "castle up --yes"],
    [0, "castle scale --control-planes 3 --workers 0 --overwrite"],
  ])("refuses to scale to %i workers, and names a command that can overwrite", async (workers, command) => {
    await expect(scale(workers)).rejects.toMatchObject(refusal(command));
  });
});
