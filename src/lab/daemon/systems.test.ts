import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { labFolders } from "../folders.ts";
import { SettingsFile } from "./settings-file.ts";
import type { LabSettings } from "../../formats/lab-settings.ts";
import { readSettings } from "./settings.ts";
import { dropUnusedSystems, findSystem, keepSystems, listSystems, withSystem } from "./systems.ts";

let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-systems-"));
});
afterEach(() => rm(folder, { recursive: true }));

/** As castle wrote it before a lab could have several systems. */
const old = {
  name: "fortress",
  network: { cidr: "192.168.1.0/24", gateway: "192.168.1.1" },
  hosts: ["pve1"],
  bridge: "vmbr0",
  datastore: "local-lvm",
  imageDatastore: "local",
  token: { id: "root@pam!castle", secret: "secret" },
  port: 8006,
  parts: {
    rootfs: { version: "v1.11.5", path: "/parts/1.11" },
    runc: "/parts/runc",
    registry: "/parts/registry",
    coredns: "/parts/coredns",
    images: [{ repository: "ghcr.io/siderolabs/kubelet", tag: "v1.34.4", layout: "/parts/kubelet" }],
  },
  agent: ["node", "castle.js", "lab", "agent"],
};
const next = { version: "v1.12.6", path: "/parts/1.12", nodeImages: "/parts/1.12-images" };
const newImages = [{ repository: "ghcr.io/siderolabs/kubelet", tag: "v1.35.12", layout: "/parts/newer" }];

async function readOld(): Promise<LabSettings> {
  const folders = labFolders(folder, "fortress");
  await mkdir(folders.state);
  await writeFile(folders.settings, JSON.stringify(old));
  const settings = await readSettings(folders);
  if (settings === undefined) throw new Error("the settings are there");
  return settings;
}

const versions = (settings: LabSettings) => listSystems(settings).map(({ version }) => version);

it("a lab with the older single-system settings opens and uses that system for all machines", async () => {
  const settings = await readOld();
  expect(settings).toEqual(old);
  expect(findSystem(settings, "v1.11.5").path).toBe("/parts/1.11");
  expect(findSystem(settings, "v1.11.4").path).toBe("/parts/1.11");
});

it("each version has its own system, and a missing version fails with a hint", async () => {
  const settings = withSystem(await readOld(), next, newImages);
  expect(findSystem(settings, "v1.12.6")).toEqual(next);
  expect(findSystem(settings, "v1.11.5").path).toBe("/parts/1.11");
  expect(() => findSystem(settings, "v1.13.9")).toThrow(
    expect.objectContaining({
      code: "machine/no-image",
      message: expect.stringContaining("v1.13.9"),
      hint: expect.stringContaining("castle parts build -f FILE"),
    }),
  );
});

it("the last system added becomes the default and replaces the one with the same version", async () => {
  const settings = withSystem(await readOld(), next, newImages);
  expect(settings.parts).toMatchObject({ rootfs: { version: "v1.12.6" }, images: newImages });
  const rebuilt = withSystem(settings, { ...next, path: "/parts/rebuilt" }, newImages);
  expect(versions(rebuilt)).toEqual(["v1.12.6", "v1.11.5"]);
  expect(findSystem(rebuilt, "v1.12.6").path).toBe("/parts/rebuilt");
  const again = withSystem(rebuilt, { version: "v1.11.5", path: "/parts/renewed" }, old.parts.images);
  expect(versions(again)).toEqual(["v1.11.5", "v1.12.6"]);
  expect(findSystem(again, "v1.11.5").path).toBe("/parts/renewed");
});

it("a lab that starts with another version keeps its earlier systems", async () => {
  const kept = await readOld();
  const wanted = { ...kept, parts: { ...kept.parts, rootfs: { version: "v1.12.6", path: "/parts/1.12" } } };
  expect(versions(keepSystems(wanted, kept))).toEqual(["v1.12.6", "v1.11.5"]);
  expect(versions(keepSystems(kept, keepSystems(wanted, kept)))).toEqual(["v1.11.5", "v1.12.6"]);
  expect(keepSystems(kept, kept)).toEqual(kept);
});

it("a system that no disk uses is dropped, and its version does not fall back to another one", async () => {
  const settings = withSystem(await readOld(), next, newImages);
  expect(dropUnusedSystems(settings, new Set(["v1.11.5", "v1.12.6"]))).toEqual(settings);
  const dropped = dropUnusedSystems(settings, new Set(["v1.12.6"]));
  expect(versions(dropped)).toEqual(["v1.12.6"]);
  expect(() => findSystem(dropped, "v1.11.5")).toThrow("v1.11.5 is not in lab fortress");
});

it("systems that are added concurrently are all saved", async () => {
  const folders = labFolders(folder, "fortress");
  const file = new SettingsFile(folders, await readOld());
  const added = ["v1.12.6", "v1.13.9", "v1.14.1"];
  await Promise.all(
    added.map((version) => file.update((settings) => withSystem(settings, { ...next, version }, []))),
  );
  expect(await readSettings(folders)).toEqual(file.current);
  expect(versions(file.current).toSorted()).toEqual(["v1.11.5", ...added]);
});
