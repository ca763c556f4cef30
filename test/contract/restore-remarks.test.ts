import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { castle } from "../fixtures/cli-context.ts";

const { runRestore, restoreVolume } = vi.hoisted(() => ({ runRestore: vi.fn(), restoreVolume: vi.fn() }));
vi.mock("../../src/features/restore/run-restore.ts", () => ({ runRestore }));
vi.mock("../../src/features/volumes/restore-volume.ts", () => ({ restoreVolume }));

const REMARK = /not a point-in-time copy, because it changed\. .*wrote a dump, load that/;
const common = { bytes: 1, backup: "old.age", taken: "2027-01-02T00:00:00.000Z", hook: true };
const changed = { ...common, claim: "a/db", consistency: { pointInTime: false, reason: "it changed" } };
const sound = { ...common, claim: "a/sound", consistency: { pointInTime: true } };

async function run(...words: string[]): Promise<string> {
  const cwd = await mkdtemp(join(tmpdir(), "castle-restore-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  await writeFile(join(cwd, "castle.yaml"), "castle: home\nhypervisor: lab\n");
  return (await castle({ cwd }, ...words)).stdout;
}

it("castle restore remarks only on a claim that got a copy which is not of one moment", async () => {
  const held = [changed, sound, { ...changed, claim: "a/kept" }];
  const volumes = held.map((source) => ({
    source,
    node: "oak",
    action: source.claim === "a/kept" ? "kept" : "restored",
  }));
  runRestore.mockResolvedValue({
    castle: { name: "home" },
    location: { name: "old.age", storage: { description: "nas" } },
    source: { contents: { manifest: { ...common, etcd: { objects: 1 } } }, volumes: { held, lacking: [] } },
    files: [],
    changes: [],
    loss: { kind: "unknown", reason: "" },
    emptyClaims: [],
    result: { healthy: true, workloads: [], volumes },
  });
  const lines = (await run("restore", "newest")).split("\n");
  expect(lines.filter((line) => REMARK.test(line))).toEqual([
    expect.stringMatching(/^Volume a\/db was restored/),
  ]);
  expect(JSON.parse(await run("restore", "newest", "-o", "json")).volumes.slice(0, 2)).toEqual([
    expect.objectContaining({ remark: expect.stringMatching(REMARK) }),
    { claim: "a/sound", bytes: 1, node: "oak", action: "restored" },
  ]);
});

it("castle volumes restore does the same", async () => {
  const plan = { claim: "a/db", node: "oak", replaced: true, pods: [], state: "the backup" };
  restoreVolume.mockResolvedValue({ ...plan, source: changed });
  expect(await run("volumes", "restore", "db")).toMatch(REMARK);
  expect(JSON.parse(await run("volumes", "restore", "db", "-o", "json")).remark).toMatch(REMARK);
  restoreVolume.mockResolvedValue({ ...plan, source: sound });
  expect(await run("volumes", "restore", "db")).toBe("a/db on oak was restored from the backup\n");
});
