import { isIP } from "node:net";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Relays } from "../lan/relays.ts";
import { Dialer } from "../uplink/dialer.ts";
import { parseUpstreamRules } from "../uplink/rules.ts";
import type { UplinkSettings } from "../../formats/lab-settings.ts";

const LOOPBACK = /^(localhost|::1|127(\.\d+){3})$/;

/**
 * The URL under which pods reach a server. One on the host's loopback is relayed; all others follow the lab's rules for
 * internet access.
 * @throws CastleError lab/unreachable-endpoint, lan/service-failed
 */
export async function mapPodEndpoint(
  endpoint: string,
  uplink: Pick<UplinkSettings, "internet" | "upstreams"> | undefined,
  relays: Pick<Relays, "open">,
): Promise<string> {
  const url = new URL(endpoint);
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const port = url.port === "" ? (url.protocol === "https:" ? 443 : 80) : Number(url.port);
  if (LOOPBACK.test(host)) {
    url.host = await relays.open({ host, port });
    return url.href.replace(/\/$/, "");
  }
  const refuse = (reason: string, hint: string) =>
    new CastleError("lab/unreachable-endpoint", {
      message: `Pods in the lab cannot reach ${url.origin}: ${reason}`,
      hint,
    });
  if (isIP(host) !== 0) {
    throw refuse(
      "they connect to hosts outside the lab only by name",
      "use 127.0.0.1 for a server on this machine; otherwise use its name, add NAME:PORT to CASTLE_LAB_UPSTREAMS and run castle up",
    );
  }
  if (uplink?.internet !== true) {
    throw refuse("the lab has no internet access", "set hypervisor.lab.internet: true and run castle up");
  }
  if (new Dialer(parseUpstreamRules(uplink.upstreams), {}).listAllowedPorts(host).includes(port))
    return endpoint;
  throw refuse(
    "the lab does not allow this host and port",
    `put ${host}:${port} first in CASTLE_LAB_UPSTREAMS and run castle up`,
  );
}
