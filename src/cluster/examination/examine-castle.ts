import type { Examination } from "./examination.ts";
import { examine } from "./examine/examine.ts";
import type { Probes } from "./examine/probes.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { siteTrust } from "../../manifests/platform/site-trust.ts";
import type { Castle } from "../../spec/castle.ts";
import { interruptible } from "../../support/interruptible.ts";
import type { Secret } from "../../support/secret.ts";
import { findNodeLink } from "../../clients/talos/physical-config.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { readGitTip } from "../platform/gitops/git-tip.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { compareSecrets } from "../platform/compare-secrets.ts";

/** Milliseconds for one query on the cluster's network. */
const LAN_TIMEOUT_MS = { health: 2_500, diagnosis: 8_000 } as const;

export interface ExaminationSources
  extends Pick<CastleRun, "castle" | "infrastructure" | "home" | "store" | "now" | "signal"> {
  /** Undefined: there are no credentials for the machine API. */
  readonly clients: NodeClients | undefined;
  /** A kubeconfig for this machine. */
  readonly kubeconfig: Secret | undefined;
  /** The environment for Git. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly onlyIngress?: Probes["onlyIngress"];
}

/**
 * Collects the state of a cluster from all sources in parallel, for `castle health`, `castle doctor` and the end of
 * `castle up`.
 * @param thorough also collect what only a diagnosis needs
 */
export async function examineCastle(sources: ExaminationSources, thorough: boolean): Promise<Examination> {
  const castle = thorough ? await resolveMacs(sources) : sources.castle;
  const { infrastructure, clients, kubeconfig, environment, now, signal } = sources;
  const trust = siteTrust(castle, infrastructure.roots);
  return examine({
    castle,
    at: now(),
    talos:
      clients === undefined
        ? undefined
        : { credentials: clients.credentials, client: (node) => clients.trusted(node) },
    kubeconfig,
    lan: {
      timeout: thorough ? LAN_TIMEOUT_MS.diagnosis : LAN_TIMEOUT_MS.health,
      dial: (address, port, deadline) => infrastructure.dial(address, port, deadline),
      holders: (addresses, deadline) => infrastructure.holders(addresses, deadline),
      ...(infrastructure.oneHolder === true ? { oneHolder: true } : {}),
      ...(trust.ca === undefined ? {} : { roots: trust.ca }),
      verified: trust.verified,
    },
    git:
      castle.gitops === undefined
        ? undefined
        : (until) => interruptible(until, readGitTip({ ...sources, signal: until }, environment)),
    store: (until) => interruptible(until, compareSecrets({ ...sources, signal: until }, kubeconfig)),
    thorough,
    onlyIngress: sources.onlyIngress,
    signal,
  });
}

/** The diagnoses recognize nodes by their MAC addresses, which castle.yaml need not state for physical machines. */
async function resolveMacs({ castle, clients, signal }: ExaminationSources): Promise<Castle> {
  const nodes = castle.nodes.map(async (node) => {
    if (node.mac !== "" || clients === undefined) return node;
    const settings = { signal, deadline: LAN_TIMEOUT_MS.health };
    const link = await findNodeLink(await clients.trusted(node), node.address, settings).catch(ignoreFailure);
    return { ...node, mac: link?.mac.toUpperCase() ?? "" };
  });
  return { ...castle, nodes: await Promise.all(nodes) };
}
