import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { execa } from "execa";
import { describe, expect, it, vi } from "vitest";
// First, because it replaces modules.
import { prepare } from "../fixtures/loopback-cluster.ts";
import { requireInfrastructure } from "../../src/cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { publishGeneration } from "../../src/cluster/infrastructure/generation.ts";
import { startNodes } from "../../src/features/maintenance/start-nodes.ts";
import { exists } from "../../src/support/exists.ts";
import { Secret } from "../../src/support/secret.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { part } from "../fixtures/parts.ts";
import { down } from "../../src/features/reset/down.ts";
import { castleHome } from "../../src/cluster/infrastructure/home.ts";

vi.mock(import("../../src/features/maintenance/start-nodes.ts"), { spy: true });
vi.mock(import("../../src/features/reset/down.ts"), { spy: true });
vi.mock(import("../../src/cluster/config/validate-configs.ts"));

async function generateBundle() {
  const { stdout } = await execa(await part("talosctl"), ["gen", "secrets", "-o", "-"]);
  return { "talos-secrets": new Secret(stdout) };
}

/** `rotate` records a rotation on another computer. */
async function prepareRotation(isOutdated = false) {
  const [cluster, bundle] = await Promise.all([prepare({ isOutdated }), generateBundle()]);
  const { context } = cluster;
  await openSecretStore(context).put(bundle);
  const rotate = async (credential: string) => {
    const [store, infrastructure] = [memoryStore(), await requireInfrastructure(context)];
    await store.put({ ...bundle, generation: new Secret("1") });
    await publishGeneration({ ...context, store, infrastructure }, `rotate ${credential}`);
  };
  return { ...cluster, rotate };
}

describe("a store that has missed a rotation", () => {
  it.each(["render", "secrets sync"])("stops castle %s", async (line) => {
    const { rotate, run } = await prepareRotation();
    await rotate("talos-ca");
    expect(await run(...line.split(" "))).toMatchObject({ code: "talos/secrets-outdated" });
  });

  it("is reported if a recovery finds nothing newer", async () => {
    const { file, rotate, run } = await prepareRotation();
    await rotate("talos-ca");
    await rm(file);
    expect(await run("secrets", "recover")).toMatchObject({
      changed: true,
      stderr: expect.stringContaining("missed castle rotate talos-ca"),
    });
  });

  it("still starts the cluster if the CAs are current", async () => {
    const { rotate, run } = await prepareRotation();
    await rotate("git");
    vi.mocked(startNodes).mockResolvedValueOnce();
    expect(await run("start")).toMatchObject({ done: true, stderr: expect.stringContaining("is outdated") });
  });

  it("is named if it shows only after the machines have started", async () => {
    const { rotate, run } = await prepareRotation();
    vi.mocked(startNodes).mockImplementationOnce(async () => {
      await rotate("talos-ca");
      throw new CastleError("lifecycle/timed-out", { message: "The nodes are not Ready" });
    });
    expect(await run("start")).toMatchObject({ code: "talos/secrets-outdated" });
  });
});

it("names the later cluster's version if Git has brought back the store of a deleted one", async () => {
  const { context, file, run } = await prepareRotation(true);
  const [earlier, later] = [await readFile(file), await generateBundle()];
  await rm(file);
  const now = () => new Date(context.now().getTime() + 60_000);
  await openSecretStore({ ...context, now }).put(later);
  await writeFile(file, earlier);
  const [, id = "none"] =
    /secrets recover ([0-9a-f]{12})/.exec(JSON.stringify(await run("secrets", "recover"))) ?? [];
  await rename(file, `${file}.earlier`);
  expect(await run("secrets", "recover", id)).toMatchObject({ changed: true });
  expect((await openSecretStore(context).get("talos-secrets"))?.reveal()).toBe(
    later["talos-secrets"].reveal(),
  );
});

it.each(["the hypervisor", ".castle"])("render creates no secrets if %s shows a cluster", async (source) => {
  const { cwd, env, file, run } = await prepare();
  await rm(file);
  if (source === ".castle") {
    env["PROXMOX_VE_API_TOKEN"] = undefined;
    await writeFile((await castleHome(cwd, "home")).talosconfig, "");
  }
  expect(await run("render")).toMatchObject({ code: "lifecycle/secrets-lost" });
  expect(await exists(file)).toBe(false);
});

describe("down", () => {
  it.each([
    [true, "is running, but does not match the kubeconfig"],
    [false, "has no kubeconfig"],
  ])("does not call a running cluster unresponsive (has a store: %s)", async (hasStore, text) => {
    const { file, run } = await prepare({ isOutdated: true });
    if (!hasStore) await rm(file);
    expect(await run("down", "--yes")).toMatchObject({
      code: "volume/not-saved",
      message: expect.stringContaining(text),
    });
    expect(await run("down", "--dry-run", "--accept-data-loss")).toMatchObject({
      plan: { notes: expect.arrayContaining([expect.stringContaining(text)]) },
    });
  });

  it("records nothing about the placeholders in a missing store", async () => {
    const { edit, file, run } = await prepare();
    await edit({ talos: { patches: [{ machine: { env: { A: `$\${LANG}` } } }] } });
    await rm(file);
    vi.mocked(down).mockResolvedValueOnce([]);
    expect(await run("down", "--yes", "--accept-data-loss")).toMatchObject({ exit: 0 });
    expect(await exists(file)).toBe(false);
  });
});
