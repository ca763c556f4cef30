import type { CastleContext } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { hasGrafana } from "../../manifests/platform/monitoring/monitoring.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import type { Site } from "../../spec/castle.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { readLinkedApps } from "./apps.ts";

export interface FoundUrl {
  /** The name of the site or the application. */
  readonly site: string;
  readonly host: string;
  readonly url: string;
}

/**
 * Finds the URL of a site or an application for a browser on this machine. The name is optional if there is only one.
 * @returns "grafana" for castle's own Grafana, which has no URL. A site or an application of that name comes first
 * @throws CastleError command/usage for an unknown name, lab/not-running
 */
export function findUrl(context: CastleContext, name: string | undefined): Promise<FoundUrl | "grafana"> {
  const { sites = [] } = context.castle;
  const site = name === undefined && sites.length === 1 ? sites[0] : sites.find((one) => one.name === name);
  return site === undefined ? locateApp(context, name) : locateSite(context, site);
}

async function locateSite(context: CastleContext, site: Site) {
  const { castle } = context;
  const infrastructure = await requireInfrastructure(context);
  const sites = castle.sites ?? [];
  const urls = await infrastructure.siteUrls(sites, ingressAddress(castle));
  const url = urls[sites.indexOf(site)];
  if (url === undefined) {
    throw new CastleError("command/usage", {
      message: `${site.name} has no address: castle.yaml does not specify an ingress address`,
      hint: "set gitops, and ingress.address or loadBalancer.pool, in castle.yaml, then: castle up",
    });
  }
  return { site: site.name, host: site.host, url };
}

async function locateApp(context: CastleContext, name: string | undefined) {
  const sites = context.castle.sites?.map((site) => site.name) ?? [];
  const unknown =
    name === undefined ? "Which site or application?" : `There is no site or application ${name}.`;
  const isGrafana = name === "grafana" && hasGrafana(context.castle);
  const apps = await readLinkedApps(context).catch((cause: unknown) => {
    if (!isFailure(cause) || isGrafana) throw cause;
    throw new CastleError("command/usage", {
      message: `${name === undefined ? "Which site? castle.yaml has" : `castle.yaml has no site ${name}, only`} ${sites.join(", ") || "none"}. The applications cannot be listed: ${cause.message}`,
      hint: cause.hint ?? "castle status",
      cause,
    });
  });
  const isNamed = (app: (typeof apps)[number]) =>
    app.name === name || `${app.namespace}/${app.name}` === name;
  const matches = apps.flatMap((app) =>
    Object.entries(app.links)
      .map(([address, url]) => ({ site: app.name, host: new URL(address).host, url }))
      .filter(({ host }) => (name === undefined ? sites.length === 0 : isNamed(app) || host === name))
      .slice(0, 1),
  );
  const [first] = matches;
  if (first !== undefined && (matches.length === 1 || first.host === name)) return first;
  if (isGrafana && first === undefined) return "grafana";
  const app = apps.find(isNamed);
  if (app !== undefined && first === undefined) {
    throw new CastleError("command/usage", {
      message: `${app.name} has no Ingress or route with a host; it is ${app.state}`,
      hint: "castle app list shows all addresses",
    });
  }
  const names = [
    ...sites,
    ...apps.filter(({ links }) => Object.keys(links).length > 0).map((one) => one.name),
    ...(hasGrafana(context.castle) ? ["grafana"] : []),
  ];
  throw new CastleError("command/usage", {
    message:
      app === undefined
        ? `${unknown} You can open: ${names.join(", ") || "nothing yet"}`
        : `Several applications are called ${name}. You can open: ${matches.map(({ host }) => host).join(", ")}`,
    hint: names.length === 0 ? "castle app add NAME --image REF" : "castle open NAME",
  });
}
