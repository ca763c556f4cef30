import aws4 from "aws4";
import type { Secret } from "../../../support/secret.ts";
import { sha256 } from "../../../support/sha256.ts";

export interface S3Credentials {
  readonly accessKey: string;
  readonly secretKey: Secret;
  /** Only for temporary credentials. */
  readonly sessionToken?: Secret | undefined;
  readonly region: string;
}

export interface S3Request {
  readonly method: "GET" | "PUT" | "DELETE";
  readonly url: URL;
  /** Additional headers to sign, with lowercase names. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
}

/** The headers that authenticate a request to an S3 server, by AWS' Signature Version 4. */
export function signHeaders(
  { method, url, headers = {}, body = new Uint8Array() }: S3Request,
  { accessKey, secretKey, sessionToken, region }: S3Credentials,
  now: Date,
): Readonly<Record<string, string>> {
  const signed = {
    ...headers,
    host: url.host,
    // aws4 would hash the body in one call, which fails for 2 GiB and more.
    "x-amz-content-sha256": sha256(body),
    "x-amz-date": now.toISOString().replaceAll(/[-:]|\.\d{3}/g, ""),
    ...(sessionToken === undefined ? {} : { "x-amz-security-token": sessionToken.reveal() }),
  };
  const request = {
    service: "s3",
    region,
    method,
    path: url.pathname + url.search,
    headers: signed,
    extraHeadersToInclude: { range: true },
  };
  const result = aws4.sign(request, { accessKeyId: accessKey, secretAccessKey: secretKey.reveal() });
  return { ...signed, authorization: String(result.headers?.["Authorization"]) };
}

/** All but letters, digits and -._~ */
export function encodeStrict(text: string): string {
  return encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}
