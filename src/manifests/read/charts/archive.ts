import { posix } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { listTarFiles } from "../../../clients/registry/tar-files.ts";
import { tarEnd, tarHeader, tarPadding } from "../../../clients/registry/tar-header.ts";
import { ChartError, type ChartFiles } from "./inputs.ts";

/** Unpacked, with all subcharts. */
const MAX_CHART_BYTES = 100_000_000;
const MAX_CHART_FILES = 20_000;
const PACKED_SUBCHART = /^(?:charts\/[^/]+\/)*charts\/[^/]+\.tgz$/;

/** Collects a chart's files in memory, so that Helm reads only what castle has checked. */
export class ChartBuilder {
  readonly files = new Map<string, Buffer>();
  #bytes = 0;
  #count = 0;

  /** Counts a file or folder before it is read. @throws ChartError */
  reserve(bytes: number): void {
    this.#bytes += bytes;
    this.#count += 1;
    if (this.#bytes > MAX_CHART_BYTES || this.#count > MAX_CHART_FILES)
      throw new ChartError(`the chart has more than ${MAX_CHART_BYTES / 1e6} MB or ${MAX_CHART_FILES} files`);
  }

  async add(path: string, content: Buffer): Promise<void> {
    // Helm reads a backslash as a separator.
    if (/^\/|(?:^|\/)\.\.(?:\/|$)|[\\\0]/.test(path) || path.length > 1000)
      throw new ChartError("the chart has a file with an invalid path");
    if (PACKED_SUBCHART.test(path)) await this.addArchive(content, `${path}.d/`);
    else this.files.set(path, content);
  }

  async addArchive(archive: Buffer, prefix = ""): Promise<ChartFiles> {
    const tar = decompress(archive);
    this.reserve(tar.length);
    const files = await listTarFiles(tar).catch(() => {
      throw new ChartError("the archive of the chart is damaged");
    });
    for (const { path, content, isCutShort } of files) {
      if (isCutShort) throw new ChartError("the archive of the chart is cut short");
      this.reserve(0);
      if (path.includes("/")) await this.add(prefix + posix.normalize(path.replace(/^[^/]*\//, "")), content);
    }
    return this.files;
  }
}

function decompress(archive: Buffer): Buffer {
  try {
    return gunzipSync(archive, { maxOutputLength: MAX_CHART_BYTES });
  } catch {
    throw new ChartError(`the chart is not a gzip archive of at most ${MAX_CHART_BYTES / 1e6} MB`);
  }
}

export function packChart(files: ChartFiles): Buffer {
  const blocks = [...files].flatMap(([path, content]) => [
    tarHeader({ type: "file", path: `chart/${path}`, mode: 0o644, content }),
    content,
    tarPadding(content.length),
  ]);
  return gzipSync(Buffer.concat([...blocks, tarEnd()]), { level: 1 });
}
