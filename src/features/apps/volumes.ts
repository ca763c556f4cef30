import { posix } from "node:path";
import { parseAllDocuments } from "yaml";
import { CastleError } from "../../support/errors/castle-error.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { StorageClasses } from "../../clients/kubernetes/model/storage.ts";
import { sha256 } from "../../support/sha256.ts";
import type { AppRun } from "./app-run.ts";

export interface AppVolume {
  /** The claim's name. It depends on the path alone, so the same path finds its data again whatever the other flags are. */
  readonly name: string;
  readonly path: string;
  /** A Kubernetes quantity. */
  readonly size: string;
}

const MAX_NAME_LENGTH = 63;

/** Reads the values of `--volume PATH:SIZE`. @throws CastleError command/usage */
export function parseVolumes(texts: readonly string[]): readonly AppVolume[] {
  const volumes = texts.map(parseVolume).toSorted((one, other) => (one.path < other.path ? -1 : 1));
  for (const volume of volumes) {
    const other = volumes.find((one) => one !== volume && one.name === volume.name);
    if (other !== undefined)
      throw usageError(`${volume.path} and ${other.path} would share the claim ${volume.name}`);
  }
  return volumes;
}

function parseVolume(text: string): AppVolume {
  const [, given = "/", amount, unit] =
    /^(\/[^:\p{Cc}]*):(\d{1,6}(?:\.\d{1,3})?) ?([MGT]i?)B?$/u.exec(text) ?? [];
  const path = posix.resolve(given);
  if (path === "/" || Number(amount) === 0) {
    throw usageError(
      `--volume is ${JSON.stringify(text)}, expected the absolute path of a folder and a size`,
    );
  }
  const words = (path.toLowerCase().match(/[a-z\d]+/g) ?? []).join("-");
  const isUsable = words !== "" && words.length <= MAX_NAME_LENGTH && /^[ -~]+$/.test(path);
  return {
    name: isUsable ? words : `data-${sha256(path).slice(0, 8)}`,
    path,
    size: `${Number(amount)}${unit}`,
  };
}

/**
 * A forgotten or changed `--volume` would start the application without its data, and Kubernetes refuses most changes
 * of a claim's size.
 * @param existing the claims that the application's folder has
 * @throws CastleError command/usage
 */
export function assertClaimsKept(
  folder: string,
  existing: string | undefined,
  volumes: readonly AppVolume[],
): void {
  if (existing?.startsWith("# Created by castle") !== true) return;
  for (const document of parseAllDocuments(existing, { uniqueKeys: false })) {
    const name = document.getIn(["metadata", "name"]);
    const size = document.getIn(["spec", "resources", "requests", "storage"]);
    if (typeof size !== "string" || volumes.some((one) => one.name === name && one.size === size)) continue;
    throw new CastleError("command/usage", {
      message: `${folder} has the volume ${String(name)} of ${size}, which this command would drop or resize`,
      hint: "repeat its --volume PATH:SIZE, or edit the folder in Git and push",
    });
  }
}

/** @throws CastleError volume/no-storage */
export async function assertDefaultClass({ api, signal }: AppRun): Promise<void> {
  const classes = await list(api, StorageClasses, { signal });
  const annotation = "storageclass.kubernetes.io/is-default-class";
  if (classes.some(({ metadata }) => metadata.annotations[annotation] === "true")) return;
  throw new CastleError("volume/no-storage", {
    message: "--volume needs a default storage class, and the cluster has none",
    hint: 'add "storage: { size: 100GiB }" to castle.yaml, then: castle up',
  });
}

function usageError(message: string): CastleError {
  return new CastleError("command/usage", { message, hint: "for example: --volume /data:10GiB" });
}
