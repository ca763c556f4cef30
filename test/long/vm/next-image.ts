import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { openCastleParts } from "../../../src/cluster/tools/parts.ts";
import { talosImage } from "../../../src/clients/machines/proxmox/image.ts";
import type { CastleRun } from "../../../src/cluster/infrastructure/castle-run.ts";
import type { Infrastructure } from "../../../src/cluster/infrastructure/infrastructure.ts";
import { resolveImagerPieces } from "../../../src/parts/make-part.ts";
import { assembleImager, buildVmImage } from "../../../src/parts/vm-imager.ts";
import { describeVmImage, DISK_FILE, INSTALLER_FOLDER } from "../../../src/parts/vm-images.ts";
import { listLabVms } from "../../../src/spec/driver.ts";
import { known } from "../../../src/spec/known.ts";
import { installerRepository } from "../../../src/clients/talos/schematic.ts";
import { versions } from "../../../src/support/versions.ts";
import type { CastleCommand } from "../../e2e/castle-command.ts";
import { loadContext, nextPatch, replaceAll } from "../../e2e/next-patch.ts";
import { openPartsStore } from "../../fixtures/parts.ts";

/**
 * Assembles the imager of the next patch release, or of `version`, from programs with another version number. It stays
 * out of the parts store, where it would pass for that release.
 * @returns its folder
 */
export async function buildNextImager(castle: CastleCommand, version = nextPatch.talos): Promise<string> {
  const store = openPartsStore(versions);
  const at = (name: string) => join(castle.folder, "next-image", name);
  const renumber = async (source: string, files: readonly string[]) => {
    const copy = at(basename(source));
    await cp(source, copy, { recursive: true });
    for (const path of files.map((file) => join(copy, file)))
      await writeFile(path, replaceAll(await readFile(path), versions.talos, version));
    return copy;
  };
  const pieces = await resolveImagerPieces(store);
  const renumbered = {
    machined: await renumber(pieces.machined, [""]),
    programs: await renumber(pieces.programs, ["init", "installer"]),
    files: await renumber(pieces.files, ["etc/os-release"]),
  };
  const imager = at("imager");
  await assembleImager(
    { ...pieces, ...renumbered },
    { downloads: store.downloads, folder: imager, env: process.env },
  );
  return imager;
}

/**
 * Builds the disk image and the installer of the next patch release for the cluster's virtual machine.
 * @returns a function that makes a run provide them
 */
export async function buildNextImage(castle: CastleCommand): Promise<(run: CastleRun) => CastleRun> {
  const context = await loadContext(castle);
  const store = openCastleParts(context, context.castle);
  const [imager, folder] = [await buildNextImager(castle), join(castle.folder, "next-image", "image")];
  await mkdir(folder);
  const node = known(listLabVms(context.castle)[0]);
  const { secureBoot = false } = node;
  const keys = secureBoot ? await store.resolve("vm-keys") : undefined;
  const version = nextPatch.talos;
  await buildVmImage(describeVmImage(context.castle, node), { version, imager, keys, folder });

  const wrap = (infrastructure: Infrastructure): Infrastructure => ({
    ...infrastructure,
    of: (edited) => {
      const provideImages = async () => {
        const { control } = await castle.lab();
        const layout = join(folder, INSTALLER_FOLDER);
        await control.call("images", {
          images: [{ repository: installerRepository(edited, node), tag: version, layout }],
        });
        const name = talosImage(edited, node).baseName;
        await control.call("disks", { disks: [{ name, version, file: join(folder, DISK_FILE) }] });
      };
      return wrap({
        ...infrastructure.of(edited),
        ...(edited.talos.version === version && { provideImages }),
      });
    },
  });
  return (run) => ({ ...run, infrastructure: wrap(run.infrastructure) });
}
