import { findPicture, pictureType, readTitle } from "./page-content.ts";
import type { PageReading, Picture } from "./readings.ts";
import type { Infrastructure } from "../../cluster/infrastructure/infrastructure.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { siteTrust } from "../../manifests/platform/site-trust.ts";
import { createWebEndpoint, type HttpRequester } from "../publish/delivery/site-endpoint.ts";
import type { Site } from "../../spec/castle.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import type { SitePage } from "./documents.ts";

/** Enough for a title and a thumbnail. */
const MAX_BYTES = 2 * 1024 ** 2;
/** How long a picture, or its absence, is cached. */
const PICTURE_KEPT_MS = 10 * 60_000;

interface KnownPicture {
  readonly path: string;
  readonly fetchedAt: number;
  readonly picture: Picture | undefined;
}

/** @returns a function that requests every site through the ingress */
export function createVisitor(): (
  context: CastleContext,
  signal: AbortSignal,
) => Promise<ReadonlyMap<string, PageReading>> {
  const pictures = new Map<string, KnownPicture>();
  const fetchPicture = async (name: string, path: string, request: HttpRequester, signal: AbortSignal) => {
    const known = pictures.get(name);
    const isFresh = known?.path === path && performance.now() - known.fetchedAt < PICTURE_KEPT_MS;
    if (isFresh) return known.picture;
    const picture = await requestPicture(path, request, signal);
    pictures.set(name, { path, fetchedAt: performance.now(), picture });
    return picture;
  };
  return async (context, signal) => {
    const infrastructure = await requireInfrastructure(context);
    const sites = context.castle.sites ?? [];
    const urls = await infrastructure.siteUrls(sites, ingressAddress(context.castle));
    const pages = await Promise.all(
      sites.map(async (site, index): Promise<[string, PageReading]> => {
        const { name, host } = site;
        const request = await openSite(context, infrastructure, site);
        const url = urls[index];
        const located = url === undefined ? {} : { url };
        if (request === undefined)
          return [name, { page: { failed: "the ingress has no address", ...located } }];
        const { page, text = "" } = await visit(request, signal);
        const path = findPicture(text, host);
        const picture = path === undefined ? undefined : await fetchPicture(name, path, request, signal);
        if (picture === undefined) return [name, { page: { ...page, ...located } }];
        return [name, { page: { ...page, ...located, picture: path }, picture }];
      }),
    );
    return new Map(pages);
  };
}

async function openSite(
  { castle }: CastleContext,
  infrastructure: Infrastructure,
  { host }: Site,
): Promise<HttpRequester | undefined> {
  const address = ingressAddress(castle);
  if (address === undefined) return undefined;
  const secure = castle.ingress?.tls !== undefined;
  const { ca, verified } = siteTrust(castle, infrastructure.roots);
  const at = await infrastructure.reach(address, secure ? 443 : 80);
  return createWebEndpoint({ host, secure, at, ca, verified, keepAlive: false, maxBytes: MAX_BYTES }).request;
}

async function visit(
  request: HttpRequester,
  signal: AbortSignal,
): Promise<{ readonly page: SitePage; readonly text?: string }> {
  const begun = performance.now();
  try {
    const { status, bytes } = await request("/", signal);
    if (status !== 200) return { page: { failed: `HTTP ${status}` } };
    const text = Buffer.from(bytes).toString("utf8");
    const title = readTitle(text);
    const milliseconds = Math.round(performance.now() - begun);
    return { page: { milliseconds, ...(title === undefined ? {} : { title }) }, text };
  } catch (error) {
    return { page: { failed: error instanceof Error ? error.message : String(error) } };
  }
}

/** Undefined if there is no picture, or its type is not safe to serve. */
async function requestPicture(
  path: string,
  request: HttpRequester,
  signal: AbortSignal,
): Promise<Picture | undefined> {
  const response = await request(path, signal).catch(() => undefined);
  if (response?.status !== 200) return undefined;
  const type = pictureType(response.bytes);
  return type === undefined ? undefined : { type, content: response.bytes };
}
