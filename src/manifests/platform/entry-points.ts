/** An ingress entry point: the single source for every reference to a Traefik port. */
export interface EntryPoint {
  /** The name of the entry point, the container port and the Service port. */
  readonly name: string;
  /**
   * The port of both Traefik and the load balancer: a Gateway specifies the public port, and Traefik looks for an entry
   * point with that number.
   */
  readonly port: number;
}

export const plain: EntryPoint = { name: "web", port: 80 };
export const secure: EntryPoint = { name: "websecure", port: 443 };

/** Entry points that only the cluster sees. */
export const ping: EntryPoint = { name: "ping", port: 8080 };
export const metrics: EntryPoint = { name: "metrics", port: 9100 };

/** Lets a non-root process listen below port 1024, only within its pod. */
export const lowPorts = [{ name: "net.ipv4.ip_unprivileged_port_start", value: "0" }];

/** Traefik's flag that opens it. */
export function listenFlag({ name, port }: EntryPoint): string {
  return `--entryPoints.${name}.address=:${port}/tcp`;
}

export interface EntryContainerPort {
  readonly name: string;
  readonly containerPort: number;
  readonly protocol: string;
}

export function containerPort({ name, port }: EntryPoint): EntryContainerPort {
  return { name, containerPort: port, protocol: "TCP" };
}

export interface EntryServicePort {
  readonly name: string;
  readonly port: number;
  readonly protocol: string;
  readonly targetPort: string;
}

/** Targets the container port by name, so that the numbers cannot diverge. */
export function servicePort({ name, port }: EntryPoint): EntryServicePort {
  return { name, port, protocol: "TCP", targetPort: name };
}

/**
 * Traefik's HTTPS redirect outranks every router, including ACME challenges. These two priorities are higher than the
 * rule lengths by which other routers are ranked.
 */
export const REDIRECT_PRIORITY = 1_000_000;
export const CHALLENGE_PRIORITY = REDIRECT_PRIORITY + 1;
