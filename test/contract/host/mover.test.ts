import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdir, readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { describe, expect, it } from "vitest";
import { openLocalMover } from "../../fixtures/local-mover.ts";
import { Secret } from "../../../src/support/secret.ts";
import { readInventory } from "../../../src/cluster/volumes/inventory.ts";
import { openInMover, runInMover } from "../../../src/cluster/volumes/mover.ts";
import {
  deleteData,
  dropReplaced,
  reinstateReplaced,
  swapIncoming,
} from "../../../src/cluster/volumes/swap.ts";

const { signal } = new AbortController();
const oak = { node: "oak", signal };
const claim = { namespace: "shop", name: "db" };
const location = { claim, node: "oak" };

/** Each folder gets a file that holds the folder's first path. */
async function openDiskWith(...folders: readonly string[]) {
  const { api, disk } = await openLocalMover();
  for (const folder of folders) {
    await mkdir(join(disk, folder), { recursive: true });
    await writeFile(join(disk, folder, "origin"), folder);
  }
  const readOrigins = async () => {
    const origins: Record<string, string> = {};
    for (const path of await readdir(disk, { recursive: true }))
      if (path.endsWith("/origin")) origins[join(path, "..")] = await readFile(join(disk, path), "utf8");
    return origins;
  };
  return { api, readOrigins };
}

describe.runIf(process.platform === "linux")("a command in a mover", () => {
  it("gets arguments and variables as text, and secrets stay out of the URL and errors", async () => {
    const { api, connections } = await openLocalMover();
    const text = "it's $(echo x) \\ ü\n*";
    const env = { TEXT: text, KEY: new Secret("hunter2") };
    expect(
      await runInMover(api, { ...oak, script: 'printf "%s|" "$1" "$TEXT" "$KEY"', args: [text], env }),
    ).toBe(`${text}|${text}|hunter2|`);
    expect(connections[0]?.url.href).not.toContain("hunter2");
    await expect(
      runInMover(api, { ...oak, script: 'echo "bad $KEY" >&2; false; true', env }),
    ).rejects.toThrow("failed: bad ***");
  });

  it("streams more than its buffers hold in both directions", async () => {
    const { api } = await openLocalMover();
    const sent = randomBytes(3_000_001);
    const exec = await openInMover(api, { ...oak, script: "cat", readsToEnd: true });
    exec.stdin.end(sent);
    expect((await buffer(exec.stdout)).equals(sent)).toBe(true);
    expect(await exec.finished).toMatchObject({ exitCode: 0 });
  });

  it.each([undefined, 0, 137])("fails if it is cut off with status %s, and frees its lock", async (code) => {
    const { api, connections } = await openLocalMover();
    const exec = await openInMover(api, { ...oak, script: "echo started; sleep 60", lock: claim });
    await once(exec.stdout, "data");
    if (code === undefined) connections[0]?.socket.terminate();
    else connections[0]?.end(code);
    await expect(exec.finished).rejects.toMatchObject({ code: "volume/unreachable" });
    expect(await runInMover(api, { ...oak, script: "echo next", lock: claim })).toBe("next\n");
  });

  it("does not run in a folder of the system disk", async () => {
    const { api, disk, mounts } = await openLocalMover();
    await writeFile(mounts, `2 1 8:4 /mnt/castle ${disk} rw\n`);
    await expect(runInMover(api, { ...oak, script: "touch file" })).rejects.toMatchObject({
      code: "volume/not-mounted",
    });
    expect(await readdir(disk)).toEqual([]);
  });

  it("lists folders, and names the disks that it cannot read", async () => {
    const { api } = await openDiskWith("volumes/shop/db", "volumes/shop/No Claim", "replaced/shop/db");
    const { disks, unreadable } = await readInventory(api, { nodes: ["oak", "ash"], measure: true, signal });
    expect(disks).toMatchObject([{ volumes: [location], incoming: [], replaced: [location] }]);
    expect(disks[0]?.volumes[0]?.bytes).toBeGreaterThan(0);
    expect(unreadable).toMatchObject([{ node: "ash", error: { code: "volume/unreachable" } }]);
  });

  const [data, incoming, replaced] = ["volumes/shop/db", "incoming/shop/db", "replaced/shop/db"] as const;

  it.each([
    ["swaps", swapIncoming, [data, incoming, replaced], { [data]: incoming, [replaced]: data }],
    [
      "finishes a killed swap",
      swapIncoming,
      [incoming, replaced],
      { [data]: incoming, [replaced]: replaced },
    ],
    ["takes replaced data back", reinstateReplaced, [replaced], { [data]: replaced }],
    ["prefers current data", reinstateReplaced, [data, replaced], { [data]: data, [replaced]: replaced }],
    ["drops replaced data", dropReplaced, [data, replaced], { [data]: data }],
    ["deletes one claim", deleteData, [data, incoming, replaced, `${data}2`], { [`${data}2`]: `${data}2` }],
  ])("%s", async (_, change, before, after) => {
    const { api, readOrigins } = await openDiskWith(...before);
    await change(api, location, signal);
    expect(await readOrigins()).toEqual(after);
  });

  it("keeps the data if there is nothing to swap in", async () => {
    const { api, readOrigins } = await openDiskWith(data);
    await expect(swapIncoming(api, location, signal)).rejects.toThrow("is missing");
    expect(await readOrigins()).toEqual({ [data]: data });
  });
});
