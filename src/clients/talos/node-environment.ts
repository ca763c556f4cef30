/** The services on the nodes' network that their configuration names, besides those in castle.yaml. */
export interface NodeEnvironment {
  /** Endpoints to pull from instead, by registry host, * for all: { "ghcr.io": ["http://192.168.1.1:5000"] }. */
  readonly mirrors: Readonly<Record<string, readonly string[]>>;
  /** The discovery service if castle.yaml sets none; undefined means the public Talos service. */
  readonly discovery?: string;
  /** The time server if castle.yaml sets none; undefined means the Talos default. */
  readonly timeServer?: string;
}

/** On Proxmox, nodes use the public services. */
export const PROXMOX_ENVIRONMENT: NodeEnvironment = { mirrors: {} };

/** Matches every registry, including those for castle's images and sites. */
const EVERY_REGISTRY = "*";

/** A lab has one registry for all, a discovery service, and a time server on the same host. Both are http:// URLs. */
export function labEnvironment({
  registry,
  discovery,
}: {
  readonly registry: string;
  readonly discovery: string;
}): NodeEnvironment {
  return { mirrors: { [EVERY_REGISTRY]: [registry] }, discovery, timeServer: new URL(registry).hostname };
}
