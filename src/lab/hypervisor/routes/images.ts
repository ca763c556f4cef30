import { GUEST_AGENT_SCHEMATIC } from "../../machine/guest-agent.ts";
import { forbidden } from "../api/access.ts";
import { ApiError, parameterError } from "../api/api-error.ts";
import { requiredText } from "../api/input.ts";
import type { Call, Route } from "../api/route.ts";
import { findStorage } from "../config/disk-change.ts";
import type { Datacenter } from "../datacenter.ts";
import { imageVersion } from "../inventory/image-version.ts";
import type { VolumeRecord } from "../inventory/record.ts";
import { IMAGE_BYTES, findVolume, volumePath } from "../inventory/volumes.ts";
import type { StorageContent } from "../settings.ts";

const NAMES: Readonly<Record<"import" | "iso", { readonly pattern: RegExp; readonly fault: string }>> = {
  import: { pattern: /^[\w.+=-]+\.(ova|qcow2|raw|vmdk)$/, fault: "invalid filename or wrong extension" },
  iso: { pattern: /\.(iso|img)$/i, fault: "wrong file extension" },
};

/**
 * Image downloads. Nothing is actually downloaded: a container boots the lab's root file system for the Talos version
 * in the URL or file name, and a virtual machine the disk image of that name. Other versions are rejected.
 */
export function imageRoutes(datacenter: Datacenter): readonly Route[] {
  const { settings, file, tasks } = datacenter;
  return [
    {
      method: "GET",
      path: "nodes/:host/query-url-metadata",
      permission: mayDownload,
      handle: ({ input }) => {
        const url = requiredText(input, "url");
        const filename = fileName(url);
        assertKnownTalos(datacenter, url, filename);
        const mimetype = filename.endsWith(".gz") ? "application/gzip" : "application/octet-stream";
        return { filename, size: IMAGE_BYTES, mimetype };
      },
    },
    {
      method: "POST",
      path: "nodes/:host/storage/:storage/download-url",
      permission: (access, path) => {
        access.assertAllows(`/storage/${path("storage")}`, "Datastore.AllocateTemplate");
        mayDownload(access, path);
      },
      handle: ({ path, input, user }) => {
        const host = path("host");
        const storage = findStorage(settings, path("storage"));
        const download = readDownload(input);
        const { content, filename, url } = download;
        if (storage.type !== "dir") {
          throw new ApiError(
            500,
            `can't upload to storage type '${storage.type}', not a file based storage!`,
          );
        }
        if (!storage.content.includes(content)) {
          throw new ApiError(
            500,
            `storage '${storage.name}' is not configured for content-type '${content}'`,
          );
        }
        if (!NAMES[content].pattern.test(filename)) throw parameterError({ filename: NAMES[content].fault });
        const talos = assertKnownTalos(datacenter, url, filename);
        const volid = `${storage.name}:${content}/${filename}`;
        return tasks.begin({ host, type: "download", id: filename, user }, async (log) => {
          if (download.compression !== undefined && content !== "iso") {
            throw new Error(`decompression not supported for ${content}`);
          }
          const hosts = storage.isShared === true ? settings.hosts : [host];
          if (hosts.some((one) => findVolume(file.state.volumes, one, volid) !== undefined)) {
            const existing = volumePath(storage, content, filename);
            throw new Error(`refusing to override existing file '${existing}'`);
          }
          const volume: VolumeRecord = {
            host,
            volid,
            content,
            format: formatOf(filename),
            size: IMAGE_BYTES,
            ...(isBootable(download) ? { talos } : {}),
            ...(url.includes(GUEST_AGENT_SCHEMATIC) ? { guestAgent: true } : {}),
            created: Math.floor(Date.now() / 1000),
          };
          log(
            `lab: ${volid} represents the lab's own Talos ${talos}; nothing was downloaded, no checksum verified`,
          );
          file.state.volumes = [...file.state.volumes, volume];
          await file.save();
        });
      },
    },
  ];
}

/** A download gives its caller access to the host's network, which needs its own privilege. */
function mayDownload(access: Call["access"], path: Call["path"]): void {
  if (access.allows("/", "Sys.Audit", "Sys.Modify")) return;
  if (!access.allows(`/nodes/${path("host")}`, "Sys.AccessNetwork")) throw forbidden();
}

interface DownloadRequest {
  readonly content: "import" | "iso";
  readonly filename: string;
  readonly url: string;
  readonly compression: string | undefined;
}

function readDownload(input: Call["input"]): DownloadRequest {
  const content = requiredText(input, "content");
  if (!isDownloadable(content)) {
    throw parameterError({
      content: `value '${content}' does not have a value in the enumeration 'iso, vztmpl, import'`,
    });
  }
  return {
    content,
    filename: requiredText(input, "filename"),
    url: requiredText(input, "url"),
    compression: input.get("compression"),
  };
}

function isDownloadable(content: string): content is Exclude<StorageContent, "images"> {
  return content === "iso" || content === "import";
}

/** @throws ApiError 400 if the lab cannot stand in for the image. */
function assertKnownTalos({ settings }: Datacenter, url: string, name: string): string {
  const version = imageVersion(url, name);
  const known = settings.talosVersions.join(", ");
  if (version === undefined) {
    throw parameterError({
      url: `contains no Talos version; a lab does not download disk images, and has Talos ${known}`,
    });
  }
  if (!settings.talosVersions.includes(version)) {
    throw parameterError({ url: `Talos ${version} is not in this lab, which has ${known}` });
  }
  return version;
}

/** A compressed file, or one with the wrong extension, is stored but cannot boot. */
function isBootable({ filename, url, compression }: DownloadRequest): boolean {
  const kept =
    compression === undefined ? fileName(url) : fileName(url).replace(/\.(gz|xz|zst|lzo|bz2)$/, "");
  return extensionOf(kept) === extensionOf(filename);
}

function extensionOf(name: string): string {
  return name.replace(/^.*\./, "").toLowerCase();
}

function fileName(url: string): string {
  try {
    return decodeURIComponent(new URL(url).pathname.split("/").at(-1) ?? "");
  } catch {
    throw parameterError({ url: "not a valid URL" });
  }
}

function formatOf(filename: string): VolumeRecord["format"] {
  if (/\.(iso|img)$/i.test(filename)) return "iso";
  return filename.endsWith(".qcow2") ? "qcow2" : "raw";
}
