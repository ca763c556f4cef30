import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { CastleCommand, EVENTUALLY } from "../e2e/castle-command.ts";
import { NodeVolume } from "../e2e/node-volume.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { installCommit } from "../fixtures/released-castle.ts";

const WORKER = "t-stored-worker-1";
const SPEC = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\nstorage: { size: 1GiB }\n";
const HOUR_MS = 3_600_000;

/** @param classes the storage class of each claim; "" is a hostPath @param selection more of castle.yaml */
export function testVolumesFrom(
  release: string,
  classes: Readonly<Record<string, string>>,
  selection = "",
): void {
  let castle: CastleCommand;
  let saved: readonly string[];

  const runIn = (name: string, script: string) =>
    castle.kubectl("exec", `deployment/${name}`, "--", "sh", "-euc", script);
  const runInAll = (script: string) =>
    Promise.all(
      Object.keys(classes).map(async (name) => {
        await vi.waitUntil(async () => (await new NodeVolume(castle, name).read()).length > 0, EVENTUALLY);
        return runIn(name, script);
      }),
    );
  const change = () => runInAll("head -c 2000000 /dev/urandom >/data/file; sha256sum /data/file");
  const hash = () => runInAll("sha256sum /data/file");

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-stored");
    castle.installation = await installCommit(release, castle.folder);
    await castle.spec(SPEC + selection);
    await castle.run("up");
    for (const [name, storageClassName] of Object.entries(classes))
      await new NodeVolume(castle, name).deploy(WORKER, { storageClassName });
    saved = await change();
    await castle.run("backup");
  }, HOUR_MS);
  afterAll(() => castle.remove());
  stopAfterFailure();

  it.each("photos" in classes ? ["default/photos"] : [])(
    "overwrite %s only with --yes after that release's restore was killed",
    async (claim) => {
      const newer = await change();
      const command = castle.start("volumes", "restore", claim, "--yes");
      const listHolds = () =>
        castle.kubectl("get", "validatingadmissionpolicybindings", "-l=castle.dev/hold", "-o=name");
      await vi.waitUntil(listHolds, { ...EVENTUALLY, interval: 1 });
      command.kill("SIGKILL");
      await command;
      castle.installation = undefined;
      expect((await castle.try("up")).stderr).toContain(`overwrite the volumes ${claim}`);
      await castle.run("up", "--yes");
      expect(await hash()).toEqual([newer[0], saved[1]]);
    },
  );

  it("are restored one by one", async () => {
    castle.installation = undefined;
    await change();
    for (const name of Object.keys(classes)) await castle.run("volumes", "restore", name, "--yes");
    expect(await hash()).toEqual(saved);
  });

  it("are restored to new machines", async () => {
    await castle.run("down", "--delete-volumes", "--yes");
    await castle.run("restore", "newest", "--yes");
    expect(await hash()).toEqual(saved);
  });
}
