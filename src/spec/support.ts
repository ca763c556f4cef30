import { minorOf } from "./versions.ts";
import type { HintedMessage } from "../support/errors/castle-error.ts";

/**
 * When upstream's support of each minor version ends, in UTC. Talos supports a minor until the next one is released; a
 * version without an entry is supported, or newer than this table. Sources: the support matrix of the Talos
 * documentation with the dates of its releases, and kubernetes.io/releases.
 */
const supportEnds = {
  Talos: new Map([
    [9, "2025-04-30"],
    [10, "2025-09-01"],
    [11, "2025-12-22"],
    [12, "2026-04-27"],
    [13, "2026-09-03"],
  ]),
  Kubernetes: new Map([
    [27, "2024-07-16"],
    [28, "2024-10-22"],
    [29, "2025-02-28"],
    [30, "2025-07-15"],
    [31, "2025-11-11"],
    [32, "2026-02-28"],
    [33, "2026-06-28"],
    [34, "2026-10-27"],
    [35, "2027-02-28"],
    [36, "2027-06-28"],
    [37, "2027-10-28"],
  ]),
} as const;

type Product = keyof typeof supportEnds;

export interface EndedSupport {
  readonly product: Product;
  /** With the leading v. */
  readonly version: string;
  /** The last day: 2026-10-27. */
  readonly ended: string;
}

/** The last day of upstream's support; undefined: there is no successor yet, or the table is older. */
export function supportEnd(product: Product, version: string): string | undefined {
  return supportEnds[product].get(minorOf(version));
}

/** The versions that upstream no longer supports, each once, Talos first. */
export function findEndedSupport(
  running: Readonly<Record<Product, readonly string[]>>,
  at: Date,
): readonly EndedSupport[] {
  const today = at.toISOString().slice(0, 10);
  return (["Talos", "Kubernetes"] as const).flatMap((product) =>
    [...new Set(running[product])].sort().flatMap((version) => {
      const ended = supportEnd(product, version);
      return ended === undefined || ended >= today
        ? []
        : [
            {
              product,
              version,
              ended,
            },
          ];
    }),
  );
}

/** A warning that support has ended, with the upgrade command. */
export function describeEndedSupport({ product, version, ended }: EndedSupport): HintedMessage {
  return {
    message: `${product} ${version} no longer receives fixes: upstream support ended on ${ended}`,
    hint: "castle upgrade --dry-run shows the upgrade path to a supported version",
  };
}
