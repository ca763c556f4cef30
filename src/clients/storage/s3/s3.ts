import { CastleError } from "../../../support/errors/castle-error.ts";
import type { BackupStorage, S3Location, StoredFile } from "../storage.ts";
import { elementText, S3Client, type S3Connection } from "./client.ts";

export interface S3Address {
  readonly bucket: string;
  /** With a trailing slash; empty for the bucket's root. */
  readonly prefix: string;
}

/** s3://BUCKET/PREFIX @throws CastleError backup/place */
export function parseS3Address(text: string): S3Address {
  const { bucket, prefix = "" } =
    /^s3:\/\/(?<bucket>[a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:\/(?<prefix>.*))?$/.exec(text)?.groups ?? {};
  if (bucket === undefined) {
    throw new CastleError("backup/place", {
      message: `${text} is not a valid S3 location`,
      hint: "s3://BUCKET/PREFIX",
    });
  }
  const inner = prefix.replaceAll(/^\/+|\/+$/g, "");
  return { bucket, prefix: inner === "" ? "" : `${inner}/` };
}

/** Objects of a bucket whose keys begin with the prefix and have no further slash. */
export function createS3Storage(connection: S3Connection & S3Location): BackupStorage {
  const { endpoint, bucket, prefix, credentials, authorityFile } = connection;
  const place = { endpoint, bucket, prefix, credentials, authorityFile };
  const client = new S3Client(connection);
  let checked: Promise<void> | undefined;
  const call: S3Client["call"] = async (...request) => {
    checked ??= checkEndpointPath(client, place).catch((error: unknown) => {
      checked = undefined;
      throw error;
    });
    await checked;
    return client.call(...request);
  };
  const description = `s3://${place.bucket}/${prefix}`.replace(/\/$/, "");
  const missingBucketError = () =>
    new CastleError("backup/place", {
      message: `${place.endpoint} has no bucket ${place.bucket}`,
      hint: "create it, or choose another: castle backup --to s3://BUCKET/PREFIX",
    });
  const endlessListError = () =>
    new CastleError("backup/place", {
      message: `${place.endpoint} keeps returning the same page when listing ${description}`,
      hint: "check the server's version, or choose another location: castle backup --to s3://BUCKET/PREFIX",
    });
  const notListingError = () =>
    new CastleError("backup/place", {
      message: `${place.endpoint} did not return a complete listing of ${description}`,
      hint: "check that AWS_ENDPOINT_URL_S3 is the server's S3 API, and not its console or a login page",
    });
  return {
    description,
    location: { s3: place },
    list: async (subfolder) => {
      const listed = subfolder === undefined ? prefix : `${prefix}${subfolder}/`;
      const items: StoredFile[] = [];
      let next: string | undefined;
      do {
        const query = {
          "list-type": "2",
          prefix: listed,
          delimiter: "/",
          ...(next === undefined ? {} : { "continuation-token": next }),
        };
        const { status, bytes } = await call("GET", undefined, { query });
        if (status === 404) throw missingBucketError();
        const xml = bytes.toString("utf8");
        const token = elementText(xml, "NextContinuationToken");
        // Another response, such as a proxy's login page, must not count as a bucket without backups.
        if (
          !xml.includes("<ListBucket") ||
          (token === undefined && elementText(xml, "IsTruncated") === "true")
        )
          throw notListingError();
        items.push(...parseItems(xml, listed));
        if (token !== undefined && token === next) throw endlessListError();
        next = token;
      } while (next !== undefined);
      return items;
    },
    read: async (name, range) => {
      const { status, bytes } = await call("GET", `${prefix}${name}`, { range });
      if (status === 404) return undefined;
      return range === undefined || status === 206 ? bytes : bytes.subarray(range.start, range.end + 1);
    },
    write: async (name, content) => {
      const { status } = await call("PUT", `${prefix}${name}`, { body: content });
      if (status === 404) throw missingBucketError();
    },
    remove: async (name) => {
      await call("DELETE", `${prefix}${name}`);
    },
  };
}

/**
 * A path is valid only if the server has its API there. After https://HOST/BUCKET, a server would take uploads, but
 * store them under keys that no listing finds.
 */
async function checkEndpointPath(client: S3Client, { endpoint, bucket, prefix }: S3Location): Promise<void> {
  const { origin, pathname } = new URL(endpoint);
  if (pathname === "/") return;
  const query = { "list-type": "2", prefix, "max-keys": "1" };
  const { bytes } = await client.call("GET", undefined, { query });
  if (bytes.includes("<ListBucket")) return;
  throw new CastleError("backup/place", {
    message: `The S3 endpoint has the path ${pathname}, and the server has no bucket ${bucket} below that path`,
    hint: `export AWS_ENDPOINT_URL_S3=${origin}, and name the bucket only in s3://BUCKET/PREFIX`,
  });
}

/** restic takes the first part of a path for the bucket. @throws CastleError backup/place */
export function assertNoEndpointPath({ endpoint }: S3Location): void {
  const { origin, pathname } = new URL(endpoint);
  if (pathname === "/") return;
  throw new CastleError("backup/place", {
    message: `The S3 endpoint has the path ${pathname}, which restic cannot use for the backups of volumes`,
    hint: `set AWS_ENDPOINT_URL_S3 to an address without a path, such as ${origin}, or choose another location: castle backup --to PLACE`,
  });
}

function parseItems(xml: string, prefix: string): readonly StoredFile[] {
  return [...xml.matchAll(/<Contents>(.*?)<\/Contents>/gs)].flatMap(([, inner = ""]) => {
    const key = elementText(inner, "Key");
    if (key === undefined || !key.startsWith(prefix)) return [];
    return {
      name: key.slice(prefix.length),
      bytes: Number(elementText(inner, "Size") ?? 0),
      modified: Date.parse(elementText(inner, "LastModified") ?? "") || undefined,
      tag: elementText(inner, "ETag")?.replaceAll(/"|&#34;/g, "") || undefined,
    };
  });
}
