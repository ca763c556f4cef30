import type { Infrastructure } from "../../cluster/infrastructure/infrastructure.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import type { Castle } from "../../spec/castle.ts";
import type { App } from "../../cluster/platform/apps/app.ts";

/**
 * Maps the applications' URLs to those for a browser on this machine. In a lab, that adds them to the site proxy: an
 * application's first host is NAME.localhost, and any other is HOST.localhost.
 */
export async function openLocalUrls(
  castle: Castle,
  { lab }: Pick<Infrastructure, "lab">,
  apps: readonly Pick<App, "name" | "addresses">[],
): Promise<ReadonlyMap<string, string>> {
  const pages = apps.flatMap(({ name, addresses }) =>
    addresses
      .filter((url) => /^https?:\/\/[^*]+$/.test(url))
      .map((url) => ({ name, url, parts: new URL(url) })),
  );
  const address = ingressAddress(castle);
  if (lab === undefined) return new Map(pages.map(({ url }) => [url, url]));
  if (address === undefined || pages.length === 0) return new Map();
  const secure = castle.ingress?.tls !== undefined;
  const sites = new Map(castle.sites?.map(({ name, host }) => [host, { name, host, address, secure }]));
  for (const { name, parts } of pages) {
    const { host, protocol } = parts;
    if (sites.has(host)) continue;
    const isFree = /^[-a-z\d]+$/.test(name) && ![...sites.values()].some((site) => site.name === name);
    sites.set(host, { name: isFree ? name : host, host, address, secure: protocol === "https:" });
  }
  const { port } = await lab.call("sites", { sites: [...sites.values()] });
  return new Map(
    pages.map(({ url, parts }) => [
      url,
      `http://${sites.get(parts.host)?.name}.localhost:${port}${parts.pathname}`,
    ]),
  );
}
