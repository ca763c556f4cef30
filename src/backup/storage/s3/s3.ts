import { CastleError } from "../../../errors/castle-error.ts";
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
export function createS3Storage({ now, signal, ...place }: S3Connection & S3Location): BackupStorage {
  const { prefix } = place;
  const client = new S3Client({ ...place, now, signal });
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
        const { status, bytes } = await client.call("GET", undefined, { query });
        if (status === 404) throw missingBucketError();
        const xml = bytes.toString("utf8");
        items.push(...parseItems(xml, listed));
        const token = elementText(xml, "NextContinuationToken");
        if (token !== undefined && token === next) throw endlessListError();
        next = token;
      } while (next !== undefined);
      return items;
    },
    read: async (name) => {
      const { status, bytes } = await client.call("GET", `${prefix}${name}`);
      return status === 404 ? undefined : bytes;
    },
    write: async (name, content) => {
      const { status } = await client.call("PUT", `${prefix}${name}`, { body: content });
      if (status === 404) throw missingBucketError();
    },
    remove: async (name) => {
      await client.call("DELETE", `${prefix}${name}`);
    },
  };
}

function parseItems(xml: string, prefix: string): readonly StoredFile[] {
  return [...xml.matchAll(/<Contents>(.*?)<\/Contents>/gs)].flatMap(([, inner = ""]) => {
    const key = elementText(inner, "Key");
    if (key === undefined || !key.startsWith(prefix)) return [];
    return [{ name: key.slice(prefix.length), bytes: Number(elementText(inner, "Size") ?? 0) }];
  });
}
