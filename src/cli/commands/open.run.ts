import { requireInfrastructure } from "../../context/infrastructure.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { ingressAddress } from "../../platform/pool.ts";
import type { Castle, Site } from "../../spec/castle.ts";
import { openBrowser } from "../open-browser.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

interface OpenFlags extends FileFlags, OutputFlags {
  readonly browser: boolean;
}

/** @throws CastleError command/usage for a site that the spec does not have, lab/not-running */
export const openSite = createCommand(async (context, { file, browser }: OpenFlags, name?: string) => {
  const castleContext = await loadCastle(context, file);
  const { castle } = castleContext;
  const site = findSiteByName(castle, name);
  const infrastructure = await requireInfrastructure(castleContext);
  const sites = castle.sites ?? [];
  const urls = await infrastructure.siteUrls(sites, ingressAddress(castle));
  const url = urls[sites.indexOf(site)];
  if (url === undefined) {
    throw new CastleError("command/usage", {
      message: `${site.name} has no address: the spec has none for the ingress`,
      hint: "gitops and loadBalancer.pool in castle.yaml, then: castle up",
    });
  }
  if (browser) await openBrowser(url, context.signal);
  return { kind: "SiteOpened", data: { site: site.name, host: site.host, url }, text: url };
});

function findSiteByName({ sites = [] }: Castle, name: string | undefined): Site {
  const [only, ...others] = sites;
  if (name === undefined && only !== undefined && others.length === 0) return only;
  const site = sites.find((one) => one.name === name);
  if (site !== undefined) return site;
  const names = sites.map((one) => one.name).join(", ");
  throw new CastleError("command/usage", {
    message:
      name === undefined
        ? `Which site? The spec has ${names === "" ? "none" : names}`
        : `The spec has no site ${name}, only ${names === "" ? "none" : names}`,
    hint: names === "" ? "sites: in castle.yaml" : "castle open SITE",
  });
}
