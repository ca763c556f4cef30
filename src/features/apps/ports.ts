import type { Service } from "../../clients/kubernetes/model/network.ts";
import type { Backend } from "./manifests.ts";

/** The most likely first. */
const WEB_PORTS = [80, 8080, 3000, 8000, 5000];
/** SSH, mail, DNS, databases and message brokers, which get no Ingress unless a host is given. */
const INTERNAL_PORTS = new Set([
  22, 25, 53, 389, 1433, 1883, 2379, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 9200, 11211, 27017,
]);

export function isInternalPort(port: number): boolean {
  return INTERNAL_PORTS.has(port);
}

export function isSecurePort(port: number): boolean {
  return port % 1000 === 443;
}

/** The most likely web port of those that an image exposes. */
export function selectPort(ports: readonly number[]): number | undefined {
  const sorted = ports.toSorted((a, b) => a - b);
  return (
    WEB_PORTS.find((port) => ports.includes(port)) ??
    sorted.find(isDatabasePort) ??
    sorted.find((port) => !isInternalPort(port) && !isSecurePort(port)) ??
    sorted[0]
  );
}

/** The other ports of a database do not serve web pages either. */
function isDatabasePort(port: number): boolean {
  return port > 1024 && isInternalPort(port);
}

/** The Service of a release that has the wanted port, or else the one that most likely serves its web pages. */
export function selectBackend(services: readonly Service[], wanted: number | undefined): Backend | undefined {
  const candidates = services.flatMap(({ metadata: { name: service, namespace }, spec }) =>
    spec.ports.flatMap(({ name = "", port, protocol = "TCP", appProtocol }) => {
      const role = service.replace(namespace, "");
      const isWeb =
        (/(?:^|-)(?:http|web|ui|webui)(?:-|$)/.test(name) ||
          appProtocol === "http" ||
          WEB_PORTS.includes(port)) &&
        !/metrics|webhook|health|exporter|servicemonitor|grpc|https/.test(`${role} ${name}`) &&
        !isInternalPort(port);
      if (protocol !== "TCP" || !(wanted === undefined ? isWeb : port === wanted)) return [];
      const merits = [
        spec.clusterIP !== "None",
        role === "" || /-(?:web|ui|frontend|server)$/.test(role),
        port === 80,
      ];
      const secure = isSecurePort(port) || name.startsWith("https") || appProtocol === "https";
      return [{ service, port, secure, rank: merits.reduce((rank, merit) => 2 * rank + Number(merit), 0) }];
    }),
  );
  const [best] = candidates.sort((a, b) => b.rank - a.rank || a.service.length - b.service.length);
  return best;
}
