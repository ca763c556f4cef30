import { ignoreUnreachableApi } from "../../support/errors/failure.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { ClusterIssuers } from "../../clients/kubernetes/model/cert-manager.ts";
import { mergePatch, objectPath } from "../../clients/kubernetes/model/kind.ts";
import { hasLabServices } from "../../spec/lab.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { buildDnsRecords } from "./dns-records.ts";
import { listIssuers } from "../../manifests/platform/issuers.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { listRoutes } from "./apps/addresses.ts";
import { type ClusterObjects, readClusterObjects } from "./apps/cluster-objects.ts";

type Run = Pick<CastleRun, "castle" | "infrastructure" | "signal">;

/** Lets a lab's certificate authority serve the applications that are in the cluster. */
export async function prepareLabAuthority(run: Run, api: Pick<KubernetesApi, "call">): Promise<void> {
  if (!hasLabServices(run.castle)) return;
  const hosts = readClusterObjects(api, run.signal).then((objects) => announceHosts(run, objects));
  await Promise.all([hosts, renewLabAccounts(run, api)]).catch(ignoreUnreachableApi);
}

/** A lab's certificate authority finds hosts outside CASTLE.lan only if the lab's name server has them. */
export async function announceHosts(
  { castle, infrastructure }: Run,
  objects: ClusterObjects,
  more: readonly string[] = [],
): Promise<void> {
  const address = ingressAddress(castle);
  const hosts = [...more, ...listRoutes(objects, castle).map(({ host }) => host)].filter(
    (host) => /^[a-z\d][-a-z\d.]{0,251}[a-z\d]$/.test(host) && !host.endsWith(`.${castle.name}.lan`),
  );
  if (address === undefined || hosts.length === 0) return;
  await infrastructure.announce?.({
    ...Object.fromEntries(hosts.map((host) => [host, address])),
    ...buildDnsRecords(castle),
  });
}

/**
 * A lab's certificate authority loses its accounts when it restarts. cert-manager registers its key again if the
 * issuer's status has no account; an account that still exists stays the same.
 */
export async function renewLabAccounts(
  { castle, signal }: Run,
  api: Pick<KubernetesApi, "call">,
): Promise<void> {
  if (!hasLabServices(castle)) return;
  for (const { name } of listIssuers(castle, undefined)) {
    const path = `${objectPath(ClusterIssuers, { name })}/status?fieldManager=castle`;
    await api.call(mergePatch(path, { status: { acme: { uri: null } } }, signal));
  }
}
