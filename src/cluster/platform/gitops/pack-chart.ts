import { buffer } from "node:stream/consumers";
import { tarStream } from "../../../clients/registry/tar-stream.ts";
import { treeEntries } from "../../../clients/registry/tree-entries.ts";

/** A chart's folder as an archive. Unlike helm and Node's zlib, this gives the same bytes on every computer. */
export async function packChart(folder: string): Promise<Uint8Array> {
  const { gzipSync } = await import("fflate");
  const files = treeEntries(folder, "chart").flatMap((entry) =>
    entry.type === "file" ? { ...entry, mode: 0o644 } : [],
  );
  return gzipSync(await buffer(tarStream(files)), { mtime: 0 });
}
