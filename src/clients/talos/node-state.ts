import { z } from "zod";
import { Secret } from "../../support/secret.ts";
import { activeConfig } from "./active-config.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { hasSecureBoot } from "./extensions.ts";
import { getVersion, type MachineVersion } from "./machine.ts";
import { type FindSchematic, type LiveImage, readImage } from "./read-image.ts";
import { listResources } from "./resources.ts";

/** What is in effect on a running node. */
export interface EffectiveState extends MachineVersion, LiveImage {
  readonly config: Secret;
  readonly secureBoot: boolean;
  readonly unconfigured?: readonly NetworkSetting[];
}

/** One that does not come from the machine configuration. */
interface NetworkSetting {
  /** For example "the route to 10.0.0.0/8 via 192.0.2.7". */
  readonly title: string;
  /** What a configuration with this setting would contain. */
  readonly words: readonly string[];
  readonly layer: "platform" | "cmdline" | "operator";
}

/** @throws CastleError talos/… */
export async function readNodeState(
  client: TalosClient,
  settings: CallSettings,
  findSchematic?: FindSchematic,
): Promise<EffectiveState> {
  const [config = "", version, secureBoot, unconfigured] = await Promise.all([
    activeConfig(client, settings),
    getVersion(client, settings),
    hasSecureBoot(client, settings),
    listNetworkSettings(client, settings),
  ]);
  const image = await readImage(client, settings, version.platform, findSchematic);
  return { ...version, ...image, config: new Secret(config), secureBoot, unconfigured };
}

const [text, texts] = [z.string().catch(""), z.array(z.string()).catch([])];
/** The fields of all kinds below. */
const spec = z.object({
  layer: z.enum(["platform", "cmdline", "operator"]).optional().catch(undefined),
  address: text,
  linkName: text,
  outLinkName: text,
  protocol: text,
  dst: text,
  gateway: text,
  name: text,
  kind: text,
  mtu: z.number().catch(0),
  domainname: text,
  dnsServers: texts,
  searchDomains: texts,
  timeServers: texts,
});

type Described = readonly (readonly [title: string, ...words: string[]])[];

const KINDS: Readonly<Record<string, (found: z.infer<typeof spec>) => Described>> = {
  AddressSpecs: ({ address, linkName }) => [
    [`the address ${address} on ${linkName}`, address.replace(/\/32$/, "")],
  ],
  RouteSpecs: ({ dst, gateway }) => [
    [`${dst ? `the route to ${dst}` : "the default route"}${gateway && ` via ${gateway}`}`, dst, gateway],
  ],
  LinkSpecs: ({ name, kind, mtu }) => [
    [`the ${kind} ${name}`, kind && name],
    [`the MTU ${mtu} of ${name}`, mtu === 0 || mtu === 1500 ? "" : String(mtu)],
  ],
  HostnameSpecs: ({ domainname }) => [[`the domain ${domainname}`, domainname]],
  ResolverSpecs: ({ dnsServers, searchDomains }) => [
    ...dnsServers.map((server) => [`the name server ${server}`, server] as const),
    ...searchDomains.map((domain) => [`the search domain ${domain}`, domain] as const),
  ],
  TimeServerSpecs: ({ timeServers }) => timeServers.map((server) => [`the time server ${server}`, server]),
};

/** Host DNS, KubeSpan, SideroLink, and BGP share their layer with DHCP, but a new node sets them up by itself. */
function isFromFeature({ layer, protocol, name, linkName, outLinkName }: z.infer<typeof spec>): boolean {
  const link = name || linkName || outLinkName;
  return layer === "operator" && (protocol === "bgp" || /^(lo|kubespan|siderolink\w*)$/.test(link));
}

async function listNetworkSettings(
  client: TalosClient,
  settings: CallSettings,
): Promise<readonly NetworkSetting[]> {
  const lists = Object.entries(KINDS).map(async ([name, describe]) => {
    const kind = { namespace: "network", type: `${name}.net.talos.dev`, spec };
    return (await listResources(client, kind, settings)).flatMap(({ spec: found }) => {
      const { layer } = found;
      if (layer === undefined || isFromFeature(found)) return [];
      return describe(found).map(([title, ...words]) => ({ title, words: words.filter(Boolean), layer }));
    });
  });
  return (await Promise.all(lists)).flat().filter(({ words }) => words.length > 0);
}
