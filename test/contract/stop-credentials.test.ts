import { rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { generateIdentity } from "age-encryption";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { z } from "zod";
// First, because it replaces modules.
import { prepare } from "../fixtures/loopback-cluster.ts";
import { CLIENT_ID, CLIENT_SECRET } from "../../src/cluster/secrets/secret-store.ts";
import { castleHome } from "../../src/cluster/infrastructure/home.ts";
import { talosconfig } from "../fixtures/talos/node.ts";

const DEADLINE = ["--deadline", "1h"];
const CLEAN = { exit: 0, nodes: [{ outcome: "shut down" }, { outcome: "shut down" }] };
const OUTDATED_HINT = "pull the current home.secrets.age, or run castle secrets recover";
const WRONG_TOKEN = "castle@pve!lab=00000000-0000-0000-0000-000000000000";

describe("stop", () => {
  it("shuts down through Proxmox, workers first, if the cluster refuses its credentials", async () => {
    const { lab, plane, worker, stop } = await prepare({ isOutdated: true });
    const shutdown = vi.spyOn(lab.driver, "shutdown");
    expect(await stop(...DEADLINE)).toMatchObject({
      ...CLEAN,
      stderr: expect.stringContaining(OUTDATED_HINT),
    });
    expect(shutdown.mock.calls.map(([vmid]) => vmid)).toEqual([worker.vmid, plane.vmid]);
  });

  it("repeats a shutdown that fails before its time is up", async () => {
    const { lab, stop } = await prepare({ isOutdated: true });
    vi.spyOn(lab.driver, "shutdown").mockResolvedValueOnce();
    expect(await stop(...DEADLINE)).toMatchObject(CLEAN);
  });

  it("cuts the power only after the timeout, and then exits with 3", async () => {
    const { lab, plane, print } = await prepare({ isOutdated: true });
    lab.driver.deaf.add(plane.vmid);
    const begin = performance.now();
    expect(await print("--yes", "--timeout", "3")).toMatchObject({
      exit: 3,
      stdout: expect.stringContaining("cut the power of home-cp-1"),
    });
    expect(performance.now() - begin).toBeGreaterThan(3_000);
  });

  it.each([DEADLINE, ["--yes"]])("%s works with a store that it cannot decrypt", async (...flags) => {
    const { env, stop } = await prepare();
    env["CASTLE_AGE_IDENTITY"] = await generateIdentity();
    expect(await stop(...flags)).toMatchObject(CLEAN);
  });

  it.each([DEADLINE, ["--yes"]])("%s works if Git has removed the store", async (...flags) => {
    const { file, stop } = await prepare();
    await rm(file);
    expect(await stop("--dry-run")).toMatchObject({ exit: 3 });
    expect(await stop(...flags)).toMatchObject({
      ...CLEAN,
      stderr: expect.stringContaining("secrets recover"),
    });
  });

  it("without a store, finds VMs that are not named like their nodes", async () => {
    const { file, stop } = await prepare({ vmPrefix: "talos-" });
    await rm(file);
    expect(await stop(...DEADLINE)).toMatchObject(CLEAN);
  });

  it("without a store, says that physical machines may be running", async () => {
    const { edit, stop } = await prepare();
    const workers = { count: 0, from: "192.0.2.21" };
    await edit({
      castle: "other",
      nodes: { controlPlanes: { count: 1, from: "192.0.2.11", metal: {} }, workers },
    });
    expect(await stop(...DEADLINE)).toMatchObject({
      code: "lifecycle/not-raised",
      message: expect.stringContaining("may be running"),
    });
  });

  it("reports a cluster without secrets and machines as not created", async () => {
    const { edit, stop } = await prepare();
    await edit({ castle: "other" });
    expect(await stop(...DEADLINE)).toMatchObject({ code: "lifecycle/not-raised" });
  });

  it("works while Infisical hangs", async () => {
    const { env, edit, stop } = await prepare({ isOutdated: true });
    const server = createServer(({ url }, response) => void (url === "/api/status" && response.end("{}")));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => server.close().closeAllConnections());
    const { port } = z.object({ port: z.number() }).parse(server.address());
    await edit({
      secrets: { infisical: { project: "home", environment: "prod", url: `http://127.0.0.1:${port}` } },
    });
    Object.assign(env, { [CLIENT_ID]: "id", [CLIENT_SECRET]: "secret" });
    // The deadline counts from the start of the process.
    const [now, begin] = [performance.now.bind(performance), performance.now()];
    const clock = vi.spyOn(performance, "now").mockImplementation(() => now() - begin);
    onTestFinished(() => clock.mockRestore());
    expect(await stop("--deadline", "30")).toMatchObject(CLEAN);
  });

  it("shuts down through Talos if Proxmox rejects the token", async () => {
    const { env, stop } = await prepare();
    env["PROXMOX_VE_API_TOKEN"] = WRONG_TOKEN;
    expect(await stop("--yes")).toMatchObject({
      nodes: [{ outcome: "unconfirmed" }, { outcome: "unconfirmed" }],
    });
  });

  it("names a physical machine that refuses the talosconfig, and stops the others", async () => {
    const { lab, plane, stop } = await prepare({ isOutdated: true, isPhysical: true });
    expect(await stop("--yes", "--timeout", "3")).toMatchObject({
      code: "lifecycle/still-running",
      message: expect.stringContaining("refuses the talosconfig"),
    });
    expect(await lab.driver.state(plane.vmid)).toBe("stopped");
  });

  it.each(["unreadable", "missing"])(
    "reaches a physical machine with the talosconfig of the last login if the store is %s",
    async (state) => {
      const { cwd, env, file, stop } = await prepare({ isPhysical: true });
      await writeFile((await castleHome(cwd, "home")).talosconfig, talosconfig("fortress").reveal());
      if (state === "missing") await rm(file);
      else env["CASTLE_AGE_IDENTITY"] = await generateIdentity();
      expect(await stop(...DEADLINE)).toMatchObject({
        nodes: [{ reason: "it no longer responds" }, { outcome: "shut down" }],
      });
    },
  );
});

describe("stop --dry-run", () => {
  const NAMES = ["secret-store", "proxmox-token", "talosconfig", "kubeconfig"];
  const toResult = (exit: number, ...statuses: string[]) => ({
    exit,
    done: false,
    plan: { refusals: [] },
    credentials: statuses.map((status, index) => ({ name: NAMES[index], status })),
  });

  it("passes with current credentials, and reports no response as unknown", async () => {
    const { lab, servers, worker, kubernetes, stop } = await prepare();
    expect(await stop("--dry-run")).toMatchObject(toResult(0, "ok", "ok", "ok", "ok"));
    servers.get(worker.name)?.stop();
    kubernetes.close();
    expect(await stop("--dry-run")).toMatchObject(toResult(3, "ok", "ok", "unknown", "unknown"));
    await lab.close();
    expect(await stop("--dry-run")).toMatchObject({ exit: 4, code: "infra/endpoint-unreachable" });
  });

  it("names the refused credentials, and what the real run would do", async () => {
    const { print, stop, worker } = await prepare({ isOutdated: true, isPhysical: true });
    expect(await stop("--dry-run")).toMatchObject(toResult(3, "ok", "ok", "refused", "refused"));
    const { stdout } = await print("--dry-run");
    for (const text of [OUTDATED_HINT, "through Proxmox", `cannot shut down ${worker.name}`])
      expect(stdout).toContain(text);
  });

  it("reports a token that may not switch the machines off", async () => {
    const { print } = await prepare({ privileges: ["VM.Audit"] });
    expect(await print("--dry-run")).toMatchObject({
      exit: 3,
      stdout: expect.stringContaining("lacks VM.PowerMgmt on"),
    });
  });

  it("says that nothing can be shut down without the store and the token", async () => {
    const { env, print, stop } = await prepare({ privileges: ["VM.Audit"] });
    env["CASTLE_AGE_IDENTITY"] = await generateIdentity();
    expect(await stop("--dry-run")).toMatchObject(
      toResult(3, "unavailable", "refused", "unavailable", "unavailable"),
    );
    expect((await print("--dry-run")).stdout).toContain("cannot shut down home-cp-1, home-worker-1");
    env["PROXMOX_VE_API_TOKEN"] = WRONG_TOKEN;
    expect(await stop("--dry-run")).toMatchObject({ exit: 1, code: "infra/token-rejected" });
  });
});
