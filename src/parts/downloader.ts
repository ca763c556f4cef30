import { setMaxListeners } from "node:events";
import { mkdir, readFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { CastleError } from "../support/errors/castle-error.ts";
import { isFailure } from "../support/errors/failure.ts";
import { pullImage } from "../clients/registry/image-pull.ts";
import { LONG_CONNECT_TIMEOUT_MS } from "../support/http.ts";
import { registerSchematic, waitForImage } from "../clients/talos/image-factory.ts";
import { TALOS_FACTORY } from "../clients/talos/schematic.ts";
import { downloadFile, downloadText } from "../support/download.ts";
import { formatBytes } from "../support/format.ts";
import { memoize } from "../support/memoize.ts";
import { writeFileAtomic } from "../support/write-file.ts";
import { findModuleZip, readModuleZip } from "./module-zip.ts";
import { completeOfficialRootfs } from "./node-rootfs.ts";
import type { Part, VmImage } from "./part.ts";
import type { PartsStore } from "./store.ts";
import { readArchivedFile, readImageFile, unpackImage } from "./unpack.ts";
import { findUpstream, type OfficialImage, type ReleaseFile, type Upstream } from "./upstream.ts";
import { DISK_FILE } from "./vm-images.ts";
import {
  applyMirror,
  nameUpstream,
  openImageRegistry,
  readPublishedHash,
  type UpstreamOptions,
} from "./published-hash.ts";
import pinned from "./upstream-hashes.json" with { type: "json" };

type ModuleFiles = Extract<Upstream, { kind: "module-files" }>;

interface DownloaderOptions extends UpstreamOptions {
  /** By `nameUpstream`; those in the source by default. Other downloads are verified against their server's hash. */
  readonly hashes?: Readonly<Record<string, string>>;
}

interface Download {
  readonly part: Part;
  /** Empty. */
  readonly folder: string;
  readonly onProgress: (message: string) => void;
}

/** Mistakes in the user's settings, which compiling for half an hour would hide. */
const SETTING_ERRORS = new Set(["command/usage", "download/invalid-url"]);
const NETWORK_ERRORS = new Set(["download/unreachable", "image/registry-unreachable"]);

/** Gets parts from their makers, and verifies them. Partial downloads stay in the store for the next attempt. */
export class Downloader {
  readonly #store: PartsStore;
  readonly #options: DownloaderOptions;
  readonly #pings = new Map<string, Promise<void>>();

  constructor(store: PartsStore, options: DownloaderOptions) {
    this.#store = store;
    this.#options = { ...options, connectTimeout: LONG_CONNECT_TIMEOUT_MS };
    // Every request listens to it, and all parts are probed at once.
    setMaxListeners(256, options.signal);
  }

  /**
   * Asks for a digest or another small file. A server that does not respond gets a second, longer chance, because the
   * alternative is to compile.
   * @returns why the part cannot be downloaded; undefined if it can
   */
  async probe(upstream: Upstream): Promise<CastleError | undefined> {
    const error = await this.#probeOnce(upstream, { ...this.#options, connectTimeout: undefined });
    return error !== undefined && NETWORK_ERRORS.has(error.code)
      ? this.#probeOnce(upstream, this.#options)
      : error;
  }

  async #probeOnce(upstream: Upstream, options: UpstreamOptions): Promise<CastleError | undefined> {
    try {
      if (upstream.kind === "image") await this.#probeImage(upstream, options);
      else if (upstream.kind === "file") await readPublishedHash(upstream, options);
      else if (upstream.kind === "vm-image")
        await downloadText(applyMirror(options, `${TALOS_FACTORY}/versions`), options);
      else {
        const modules = await this.#listModules(upstream);
        await Promise.all(modules.map(({ url }) => downloadText(`${url}.mod`, options)));
      }
      return undefined;
    } catch (error) {
      if (!isFailure(error) || SETTING_ERRORS.has(error.code)) throw error;
      return error;
    }
  }

  /** @throws CastleError download/…, image/… */
  async download(download: Download): Promise<void> {
    const upstream = findUpstream(download.part, this.#store.host);
    if (upstream === undefined) throw new Error(`${download.part.name} is not published`);
    if (upstream.kind === "image") await this.#downloadImage(upstream, download);
    else if (upstream.kind === "file") await this.#downloadProgram(upstream, download);
    else if (upstream.kind === "vm-image") await this.#downloadDiskImage(upstream, download);
    else await this.#downloadModuleFiles(upstream, download);
  }

  /** The public factory has no checksums, so the image is verified only by TLS, as on a Proxmox host. */
  async #downloadDiskImage(image: VmImage, download: Download): Promise<void> {
    const { env, signal } = this.#options;
    const url = applyMirror(this.#options, image.url);
    await registerSchematic(image, { factory: applyMirror(this.#options, TALOS_FACTORY), env, signal });
    await waitForImage(url, { env, signal, onProgress: download.onProgress });
    await this.#downloadFile(url, { file: join(download.folder, DISK_FILE) }, download);
  }

  async #probeImage(image: OfficialImage, options: UpstreamOptions): Promise<void> {
    const { registry } = openImageRegistry(image, options, 2);
    const key = `${registry.host} ${options.connectTimeout}`;
    await memoize(this.#pings, key, () => registry.ping());
    await readPublishedHash(image, options);
  }

  async #downloadImage(image: OfficialImage, download: Download): Promise<void> {
    const { part, folder, onProgress } = download;
    const { architecture, downloads, objects } = this.#store;
    const { signal } = this.#options;
    const { registry, repository } = openImageRegistry(image, this.#options, 5);
    const layout = part.source.kind === "image" ? folder : await objects.stage();
    let bytes = 0;
    await pullImage(registry, {
      repository,
      reference: this.#findHash(image) ?? image.tag,
      architecture,
      folder: layout,
      cache: downloads,
      signal,
      onBlob: ({ size }) => onProgress(formatBytes((bytes += size))),
    });
    if (image.program !== undefined) {
      const content = await readImageFile(layout, image.program);
      await writeProgram(download, content, `${repository}:${image.tag} has no program ${image.program}`);
    } else if (part.source.kind === "node-rootfs") {
      await unpackImage(layout, folder, signal);
      await completeOfficialRootfs(part.source, { folder, downloads, architecture, ...this.#options });
    }
  }

  async #downloadProgram(release: ReleaseFile, download: Download): Promise<void> {
    const { url, program } = release;
    const sha256 = this.#findHash(release) ?? (await readPublishedHash(release, this.#options));
    const file = join(this.#store.downloads, `${sha256}-${basename(url)}`);
    await this.#downloadFile(applyMirror(this.#options, url), { file, sha256 }, download);
    const content = await (program === undefined ? readFile(file) : readArchivedFile(file, program));
    await writeProgram(download, content, `${url} has no program ${program}`);
  }

  #findHash(upstream: OfficialImage | ReleaseFile): string | undefined {
    const { env, hashes = pinned } = this.#options;
    return env["CASTLE_PART_HASHES"] === "off"
      ? undefined
      : new Map(Object.entries<string>(hashes)).get(nameUpstream(upstream));
  }

  async #downloadModuleFiles(source: ModuleFiles, download: Download): Promise<void> {
    for (const { module, zip, url } of await this.#listModules(source)) {
      const file = join(this.#store.downloads, `${zip.path}.zip`);
      await this.#downloadFile(`${url}.zip`, { file }, download);
      const files = Object.entries(await readModuleZip(file, zip));
      for (const [target, from] of Object.entries(source.files)) {
        if (from.module !== module) continue;
        const path = `${zip.id}/${from.path}`;
        const found = files.filter(([name]) => (path.endsWith("/") ? name.startsWith(path) : name === path));
        if (found.length === 0) throw new Error(`${zip.id} has no file ${from.path}`);
        for (const [name, content] of found) {
          const copy = join(download.folder, target, name.slice(path.length));
          await mkdir(dirname(copy), { recursive: true });
          await writeFileAtomic(copy, content, 0o644);
        }
      }
    }
  }

  #listModules(source: ModuleFiles) {
    const configured = this.#options.env["GOPROXY"]?.split(/[,|]/).find((entry) => /^https?:/.test(entry));
    const proxy = configured?.replace(/\/+$/, "") ?? applyMirror(this.#options, "https://proxy.golang.org");
    const modules = new Set(Object.values(source.files).map(({ module }) => module));
    return Promise.all(
      [...modules].map(async (module) => {
        const zip = await findModuleZip(this.#store.modules, source, module);
        return { module, zip, url: `${proxy}/${zip.path}` };
      }),
    );
  }

  #downloadFile(
    url: string,
    target: { readonly file: string; readonly sha256?: string },
    download: Download,
  ) {
    let reported = 0;
    const onProgress = (bytes: number, total: number | undefined) => {
      if (performance.now() - reported < 500) return;
      reported = performance.now();
      download.onProgress(`${formatBytes(bytes)}${total === undefined ? "" : ` of ${formatBytes(total)}`}`);
    };
    return downloadFile(url, { ...target, ...this.#options, onProgress });
  }
}

async function writeProgram(
  { part, folder }: Download,
  content: Uint8Array | undefined,
  message: string,
): Promise<void> {
  if (content === undefined) throw new CastleError("image/layout-broken", { message });
  await writeFileAtomic(join(folder, part.name), content, 0o755);
}
