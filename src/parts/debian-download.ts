import { basename, join } from "node:path";
import pMap from "p-map";
import { CastleError } from "../support/errors/castle-error.ts";
import { isFailure } from "../support/errors/failure.ts";
import { machineArchitecture } from "../support/architecture.ts";
import { downloadFile } from "../support/download.ts";
import type { Environment } from "../support/http.ts";
import { imageBase, nginxBase, nodeBase, vmInstallerBase, vmKernelBase, vmNodeBase } from "./debian-base.ts";
import { type DebianMirrors, findDebianMirrors } from "./debian-mirrors.ts";
import pinned from "./debian-pins.json" with { type: "json" };
import type { Part } from "./part.ts";

export interface DebianDownloadOptions {
  /** The download folder. Packages that are already in it are not fetched again. */
  readonly downloads: string;
  /** By default this machine's. */
  readonly architecture?: "amd64" | "arm64" | undefined;
  /** Has the mirror and proxy settings. */
  readonly env: Environment;
  readonly signal?: AbortSignal | undefined;
  /** Called for each package that comes without its security update. */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** SHA-256 checksums by path in the archive, preferred version first. */
type PackagePins = Readonly<Record<string, string>>;

interface DownloadRun extends DebianDownloadOptions {
  readonly mirrors: DebianMirrors;
  /** URLs of mirrors that did not answer. They are tried last. */
  readonly unreachable: Set<string>;
}

const PARALLEL_DOWNLOADS = 8;

const PACKAGES_BY_KIND: Partial<Record<Part["source"]["kind"], readonly string[]>> = {
  "ca-certificates": ["ca-certificates"],
  "image-base": imageBase.packages,
  "nginx-base": nginxBase.packages,
  "node-rootfs": nodeBase.packages,
  "vm-imager": [vmInstallerBase, vmKernelBase, vmNodeBase].flatMap(({ packages }) => packages),
};

/** The Debian packages that these parts are made from. */
export function listDebianPackages(parts: readonly Part[]): readonly string[] {
  const lists = parts.map(({ source }) =>
    source.kind === "image" ? source.recipe.tree?.debian.packages : PACKAGES_BY_KIND[source.kind],
  );
  return [...new Set(lists.flatMap((packages) => packages ?? []))];
}

/**
 * Downloads Debian packages and verifies them against the pinned checksums.
 * @returns their files, in the same order
 * @throws CastleError download/*
 */
export async function downloadDebianPackages(
  names: readonly string[],
  options: DebianDownloadOptions,
  pins: Readonly<Record<string, PackagePins>> = pinned[options.architecture ?? machineArchitecture()],
): Promise<readonly string[]> {
  if (names.length === 0) return [];
  const mirrors = await findDebianMirrors(options.env, pinned.snapshot);
  const run = { ...options, mirrors, unreachable: new Set<string>() };
  const started: Promise<string>[] = [];
  try {
    return await pMap(
      names,
      (name) => {
        const download = downloadPackage(name, pins[name] ?? {}, run);
        started.push(download);
        return download;
      },
      { concurrency: PARALLEL_DOWNLOADS },
    );
  } finally {
    // The caller may remove the folder next.
    await Promise.allSettled(started);
  }
}

async function downloadPackage(name: string, pins: PackagePins, run: DownloadRun): Promise<string> {
  const { mirrors, unreachable, signal } = run;
  const failures: CastleError[] = [];
  for (const [index, [path, sha256]] of Object.entries(pins).entries()) {
    const file = join(run.downloads, basename(path));
    const candidates = (path.startsWith("pool/updates/") ? mirrors.security : mirrors.main).toSorted(
      (a, b) => Number(unreachable.has(a.url)) - Number(unreachable.has(b.url)),
    );
    for (const { url, env } of candidates) {
      try {
        // Mirrors on S3 read a plus sign as a space.
        await downloadFile(`${url}/${path.replaceAll("+", "%2b")}`, { file, sha256, env, signal });
        if (index > 0)
          run.onWarning?.(`no mirror has the pinned security update of ${name}; using ${basename(path)}`);
        return file;
      } catch (error) {
        if (!isFailure(error)) throw error;
        if (error.code === "download/unreachable") unreachable.add(url);
        failures.push(error);
      }
    }
    // Wrong content is no reason to take an older version.
    if (failures.some(isMismatch)) break;
  }
  const cause = failures.find(isMismatch) ?? failures[0];
  if (cause === undefined) throw new Error(`${name} is not pinned: run scripts/debian-pins.ts`);
  throw new CastleError(cause.code, {
    message: `no mirror provides the Debian package ${name}: ${cause.message}`,
    hint: "check the network and HTTP_PROXY, or set CASTLE_DEBIAN_MIRROR to a mirror of Debian, then run the command again",
    details: { attempts: failures.map(({ message }) => message) },
  });
}

function isMismatch({ code }: CastleError): boolean {
  return code === "download/checksum-mismatch";
}
