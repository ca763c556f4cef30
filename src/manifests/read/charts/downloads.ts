import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import maxSatisfying from "semver/ranges/max-satisfying.js";
import { isFailure } from "../../../support/errors/failure.ts";
import { parseImageName, registryEndpoint } from "../../../clients/registry/image-name.ts";
import { descriptorShape } from "../../../clients/registry/layout-image.ts";
import { openRegistry } from "../../../clients/registry/open-registry.ts";
import { RegistryClient } from "../../../clients/registry/registry-client.ts";
import { downloadFile, downloadText } from "../../../support/download.ts";
import type { Environment } from "../../../support/http.ts";
import { parseJson } from "../../../support/json.ts";
import { createLimiter } from "../../../support/limiter.ts";
import { memoize } from "../../../support/memoize.ts";
import { sha256 } from "../../../support/sha256.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { selectMap, selectString, selectValues } from "../objects/fields.ts";
import { ChartBuilder } from "./archive.ts";
import { ChartError, type ChartFiles, type RemoteChart } from "./inputs.ts";
import { isExactVersion } from "./local-chart.ts";
import { parseValues } from "./values.ts";
import { asList } from "../../../spec/config-tree.ts";

const MAX_ARCHIVE_BYTES = 20_000_000;
const MAX_INDEX_BYTES = 64_000_000;
const TIMEOUT_MS = 120_000;
const PARALLEL_DOWNLOADS = 16;

export interface DownloadSettings {
  /** The folder for downloaded charts. */
  readonly cache: string;
  readonly offline?: boolean | undefined;
  readonly env: Environment;
  readonly signal?: AbortSignal | undefined;
}

/** Downloads charts from Helm repositories and registries. Helm itself has no limit of size. */
export class ChartDownloads {
  readonly #settings: DownloadSettings;
  readonly #limit = createLimiter(PARALLEL_DOWNLOADS);
  readonly #indexes = new Map<string, Promise<string>>();
  readonly #firstRequests = new Map<string, Promise<unknown>>();
  readonly #unreachable = new Map<string, ChartError>();

  constructor(settings: DownloadSettings) {
    this.#settings = settings;
  }

  /** A range is resolved anew, except offline. @param file a temporary path @throws ChartError, CastleError */
  async load(chart: RemoteChart, file: string): Promise<ChartFiles> {
    const { url, name, version, tagFilter = "", isInsecure = false } = chart;
    const { cache, offline = false } = this.#settings;
    if (/\$\{|\{\{/.test(url + name + version))
      throw new ChartError("the chart's address or version has a variable that castle cannot resolve");
    if (!/^(?:https?|oci):\/\//.test(url) || !URL.canParse(url))
      throw new ChartError(`the repository of ${name} is not an HTTP, HTTPS, or OCI address`);
    const cached = join(cache, `${sha256(JSON.stringify([url, name, version, tagFilter, isInsecure]))}.tgz`);
    const found = offline || isPinned(version) ? await readArchive(cached).catch(() => undefined) : undefined;
    if (found !== undefined) return found;
    if (offline) throw new ChartError("the chart is not in the cache; run the command without --offline");
    await (url.startsWith("oci:") ? this.#pull(chart, file) : this.#download(chart, file));
    const files = await readArchive(file);
    // A read-only cache only costs time.
    await writeFileAtomic(cached, await readFile(file)).catch(() => undefined);
    await rm(file);
    return files;
  }

  async #download(chart: RemoteChart, file: string): Promise<void> {
    const { env } = this.#settings;
    const base = `${chart.url}/`;
    const index = await memoize(this.#indexes, base, () =>
      this.#request(base, (signal) =>
        downloadText(`${base}index.yaml`, { env, signal, maxBytes: MAX_INDEX_BYTES }),
      ),
    );
    const entries = listEntries(index, chart.name);
    const version = selectVersion([...entries.keys()], chart);
    const address = selectString(entries.get(version)?.(), "urls");
    if (address === undefined || !URL.canParse(address, base))
      throw new ChartError(`the index has no address for ${chart.name} ${version}`);
    const url = new URL(address, base).href;
    if (url.startsWith("oci:"))
      return this.#pull({ name: chart.name, url: url.replace(/:[^/]*$/, ""), version }, file);
    return this.#request(url, (signal) =>
      downloadFile(url, { env, signal, file, maxBytes: MAX_ARCHIVE_BYTES }),
    );
  }

  #pull(chart: RemoteChart, file: string): Promise<void> {
    const { host, pathname } = new URL(chart.url);
    const image = parseImageName(host + pathname);
    return this.#request(chart.url, async (signal) => {
      const options = { environment: this.#settings.env, signal, attempts: 2, isPublic: true };
      // A repository must not be able to make castle send the user's login without TLS.
      const registry =
        chart.isInsecure === true
          ? new RegistryClient({ ...options, endpoint: registryEndpoint(image.registry, true) })
          : openRegistry(image, options);
      const version =
        chart.isTag === true || isPinned(chart.version)
          ? chart.version.replace(/^.*@/, "")
          : selectVersion(await listTags(registry, image.repository, chart.tagFilter), chart);
      if (!/^\w[\w.:+-]*$/.test(version)) throw new ChartError("the chart's tag is invalid");
      const { bytes } = await registry.manifest(image.repository, version.replace("+", "_"));
      const layer = selectValues(parseJson(Buffer.from(bytes).toString()), "layers")
        .flatMap((one) => descriptorShape.safeParse(one).data ?? [])
        .find(({ mediaType }) => mediaType.endsWith("gzip"));
      if (layer === undefined || layer.size > MAX_ARCHIVE_BYTES)
        throw new ChartError(
          `${chart.name} ${version} is not a chart of at most ${MAX_ARCHIVE_BYTES / 1e6} MB`,
        );
      await registry.saveBlob(image.repository, layer, file);
    });
  }

  /** Requests wait for the first one to their host, so an unreachable host is tried once. */
  #request<T>(url: string, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { host } = new URL(url);
    const first = this.#firstRequests.get(host);
    const result = Promise.resolve(first).then(() => this.#limit(() => this.#send(host, work)));
    if (first === undefined)
      this.#firstRequests.set(
        host,
        result.catch(() => undefined),
      );
    return result;
  }

  async #send<T>(host: string, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const known = this.#unreachable.get(host);
    if (known !== undefined) throw known;
    const timeout = AbortSignal.timeout(TIMEOUT_MS);
    try {
      return await work(AbortSignal.any([timeout, this.#settings.signal ?? timeout]));
    } catch (error) {
      const isDown =
        isFailure(error) && error.code.endsWith("unreachable") && !/HTTP \d+$/.test(error.message);
      if (!isDown && !timeout.aborted) throw error;
      const cause = isDown ? error.message.split(": ").at(-1) : `no result in ${TIMEOUT_MS / 1000} s`;
      throw memoize(this.#unreachable, host, () => new ChartError(`cannot download from ${host}: ${cause}`));
    }
  }
}

async function readArchive(file: string): Promise<ChartFiles> {
  const files = await new ChartBuilder().addArchive(await readFile(file));
  if (!files.has("Chart.yaml")) throw new ChartError("the download has no Chart.yaml");
  return files;
}

function isPinned(version: string): boolean {
  return isExactVersion(version) || version.includes("sha256:");
}

async function listTags(
  registry: RegistryClient,
  repository: string,
  filter = "",
): Promise<readonly string[]> {
  try {
    const tags = await registry.tags(repository);
    // The time limit stops a pattern that backtracks without end.
    const found: unknown = runInNewContext(
      "tags.filter((tag) => tag.match(filter))",
      { tags, filter },
      { timeout: 5000 },
    );
    return asList(found).map((tag) => String(tag).replace("_", "+"));
  } catch (error) {
    throw isFailure(error)
      ? error
      : new ChartError("the registry's list of tags, or semverFilter, is invalid");
  }
}

function selectVersion(versions: readonly string[], { name, version, url }: RemoteChart): string {
  if (versions.includes(version)) return version;
  const options = { loose: true, includePrerelease: /\d-\w/.test(version) };
  const found = maxSatisfying(versions, version.replaceAll(",", " "), options);
  if (found !== null) return found;
  throw new ChartError(
    `${new URL(url).host} has no version ${version} of ${name}`,
    versions.length > 0 && isExactVersion(version),
  );
}

/** A chart's entries by version. A large index takes seconds to parse, so one in Helm's layout is cut up as text. */
function listEntries(index: string, name: string): ReadonlyMap<string, () => unknown> {
  const start = index.indexOf(`\n  ${name}:\n  - `);
  const [section = ""] = start < 0 ? [] : index.slice(start + name.length + 5).split(/^(?: {2})?[^\s-]/m, 1);
  const items = section.split(/^ {2}- /m).flatMap((item) => {
    const version = /^ {4}version: ["']?([\w.+-]+)/m.exec(`    ${item}`)?.[1];
    return version === undefined ? [] : [[version, () => parseValues(`    ${item}`, "index.yaml")] as const];
  });
  if (items.length > 0 || !index.includes(name)) return new Map(items);
  const entries = asList(selectMap(parseJson(index) ?? parseValues(index, "index.yaml"), "entries")[name]);
  return new Map(entries.map((entry) => [selectValues(entry, "version").join(), () => entry]));
}
