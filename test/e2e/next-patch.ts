import { setMaxListeners } from "node:events";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { createBackupTools } from "../../src/features/upgrade/backup.ts";
import { createUpgradeTools } from "../../src/features/upgrade/tools.ts";
import { changeCastle } from "../../src/cluster/change/change-castle.ts";
import { openParts } from "../../src/cluster/tools/parts.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { writeConfiguredLayout } from "../../src/clients/registry/image-layout.ts";
import type { Layer } from "../../src/clients/registry/layer.ts";
import { blobFile, readLayoutImage } from "../../src/clients/registry/layout-image.ts";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import { undoUpgrade } from "../../src/features/upgrade/undo-upgrade.ts";
import { upgradeCastle } from "../../src/features/upgrade/upgrade.ts";
import type { Versions } from "../../src/spec/versions.ts";
import { run } from "../../src/support/run.ts";
import { sha256 } from "../../src/support/sha256.ts";
import { versions } from "../../src/support/versions.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";
import type { CastleCommand } from "./castle-command.ts";

// Every wait for every node listens to a signal, as in castle's own command line.
setMaxListeners(1_000);

const FILE = "castle.yaml";
const HOUR_MS = 3_600_000;

/** The next patch releases after those of new castles. */
export const nextPatch: Versions = { talos: bump(versions.talos), kubernetes: bump(versions.kubernetes) };

function bump(version: string): string {
  return version.replace(/\d$/, (digit) => String((Number(digit) + 1) % 10));
}

/**
 * Prepares `castle upgrade` to the next patch releases, whose parts are the present ones with another number: their programs
 * get it wherever they name their own.
 */
export async function prepareNextPatch(castle: CastleCommand) {
  const loaded = await loadContext(castle);
  const tools = createUpgradeTools(loaded, createBackupTools(loaded, { noVerify: true, timeout: HOUR_MS }));
  const folder = join(castle.folder, "next-patch");
  const parts = openParts(loaded);
  const system = await renumberSystem(await parts.resolve("node-rootfs"), join(folder, "system"));
  const present = await parts.images();
  const renumbered = await Promise.all(
    present.map(async (image) => (image.tag === versions.kubernetes ? renumberImage(image, folder) : image)),
  );
  const buildSystem = async ({ kubernetes }: Versions) => ({
    system,
    images: kubernetes === nextPatch.kubernetes ? renumbered : present,
  });
  const readSource = async () => ({
    path: loaded.path,
    text: await readFile(loaded.path, "utf8"),
    file: FILE,
  });
  return {
    buildSystem,
    upgrade: (wanted: Partial<Versions>, adapt = (opened: CastleRun) => opened) =>
      changeCastle(loaded, { verb: "upgrade" }, async (opened) =>
        upgradeCastle(adapt(opened), {
          wanted,
          source: await readSource(),
          tools: { ...tools, buildSystem },
        }),
      ),
    undo: () =>
      changeCastle(loaded, { verb: "upgrade" }, async (opened) =>
        undoUpgrade(opened, { source: await readSource(), tools }),
      ),
  };
}

/** The castle as a command would load it, for calls within the test's process. */
export function loadContext(castle: CastleCommand) {
  const env = { ...process.env, ...castle.environment };
  const { context } = fakeTerminal({ cwd: castle.folder, env, uid: 0, now: () => new Date() });
  return loadCastle(context, FILE);
}

async function renumberSystem(present: string, path: string) {
  await mkdir(dirname(path), { recursive: true });
  await run("cp", ["-a", present, path]);
  for (const name of ["etc/os-release", "usr/sbin/init"]) {
    const content = await readFile(join(path, name));
    await writeFile(join(path, name), replaceAll(content, versions.talos, nextPatch.talos));
  }
  return { version: nextPatch.talos, path };
}

type Image = Awaited<ReturnType<ReturnType<typeof openParts>["images"]>>[number];

/** The programs lie in the image's layers as they are. */
async function renumberImage(image: Image, folder: string): Promise<Image> {
  const { config, layers } = await readLayoutImage(image.layout);
  const layout = join(folder, image.repository);
  await mkdir(join(layout, "blobs/sha256"), { recursive: true });
  const renumbered = await Promise.all(
    layers.map(async (descriptor): Promise<Layer> => {
      const present = await readFile(blobFile(image.layout, descriptor.digest));
      const content = replaceAll(present, versions.kubernetes, nextPatch.kubernetes);
      const digest = `sha256:${sha256(content)}`;
      const file = blobFile(layout, digest);
      await writeFile(file, content);
      return { descriptor: { ...descriptor, digest }, diffId: digest, file };
    }),
  );
  const document = JSON.parse(await readFile(blobFile(image.layout, config.digest), "utf8"));
  await writeConfiguredLayout(layout, renumbered, {
    config: { ...document, rootfs: { type: "layers", diff_ids: renumbered.map(({ diffId }) => diffId) } },
  });
  return { ...image, tag: nextPatch.kubernetes, layout };
}

/** The same bytes with another text of the same length in its place. */
export function replaceAll(content: Buffer, from: string, to: string): Buffer {
  const changed = Buffer.from(content);
  for (let at = changed.indexOf(from); at !== -1; at = changed.indexOf(from, at + to.length))
    changed.write(to, at);
  return changed;
}
