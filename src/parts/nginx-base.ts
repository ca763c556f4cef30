import { chmod, copyFile, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { type ImageRuntime, writeImageLayout } from "../clients/registry/image-layout.ts";
import { writeLayer } from "../clients/registry/layer-writer.ts";
import { treeEntries } from "../clients/registry/tree-entries.ts";
import { nginxBase } from "./debian-base.ts";
import { type DebianTreeOptions, makeFolders, unpackDebian } from "./debian-tree.ts";
import type { TarEntry } from "../clients/registry/tar-entry.ts";

export interface NginxBaseOptions extends DebianTreeOptions {
  /** The layout's folder; empty. */
  readonly folder: string;
  /** Folder of castle's configuration of nginx, `parts/nginx`. */
  readonly configuration: string;
  readonly architecture: ImageRuntime["architecture"];
}

/**
 * Writes the OCI layout of the base image for sites: Debian's nginx, which serves `/srv/site` on port 8080 as an
 * unnamed user and can write only to /tmp.
 */
export async function writeNginxBase(options: NginxBaseOptions): Promise<void> {
  const { folder, configuration, architecture, signal } = options;
  const tree = join(folder, "tree");
  await unpackDebian(nginxBase, { ...options, folder: tree });
  await makeFolders(tree, ["etc/nginx/conf.d", "srv", "srv/site", "tmp"]);
  for (const path of ["nginx.conf", "castle-headers.conf", "conf.d/default.conf"]) {
    await copyFile(join(configuration, basename(path)), join(tree, "etc/nginx", path));
    await chmod(join(tree, "etc/nginx", path), 0o644);
  }
  const layer = await writeLayer(withSharedTmp(treeEntries(tree)), {
    blobs: join(folder, "blobs", "sha256"),
    compression: "none",
    signal,
  });
  await rm(tree, { recursive: true });
  await writeImageLayout(folder, [layer], {
    architecture,
    // Its own default for the first errors is a file below /var, which cannot be written.
    entrypoint: ["/usr/sbin/nginx", "-e", "stderr", "-g", "daemon off;"],
    user: "101:101",
    ports: [8080],
    stopSignal: "SIGQUIT",
  });
}

function withSharedTmp(entries: readonly TarEntry[]): TarEntry[] {
  return entries.map((entry) =>
    entry.path === "tmp" && entry.type === "directory" ? { ...entry, mode: 0o1777 } : entry,
  );
}
