import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { tryPoll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import type { TalosClient } from "../../clients/talos/client.ts";
import { readKubeletImage } from "../../clients/talos/component-images.ts";
import { etcdHasData } from "../../clients/talos/etcd.ts";
import { readNodeFile } from "../../clients/talos/files.ts";
import { firmwareStates } from "../../clients/talos/kinds.ts";
import { applyConfig } from "../../clients/talos/machine.ts";
import { pullNodeImage } from "../../clients/talos/node-images.ts";
import { listResources } from "../../clients/talos/resources.ts";
import { getService } from "../../clients/talos/services.ts";
import { hasEnded } from "../../clients/talos/service-state.ts";
import { addClearPod, removeClearPod } from "./clear-etcd-pod.ts";

type Run = Pick<CastleRun, "castle" | "signal" | "timeout">;

const POLL_INTERVAL_MS = 250;
const securityStates = { ...firmwareStates, spec: z.object({ selinuxState: z.string().optional() }) };

/** Checks that the pod can remove etcd's data, if there is any. @throws CastleError backup/etcd-data */
export async function assertEtcdClearable(
  { signal }: Pick<Run, "signal">,
  client: TalosClient,
): Promise<void> {
  const [hasData, kubelet, security] = await Promise.all([
    etcdHasData(client, { signal }).catch(ignoreFailure),
    getService(client, "kubelet", { signal }),
    listResources(client, securityStates, { signal }),
  ]);
  if (hasData === false) return;
  if (security.some(({ spec }) => spec.selinuxState?.includes("enforcing")))
    throw clearError([client.name], "SELinux keeps pods away from it", "boot it without enforcing=1");
  if (kubelet !== undefined && hasEnded(kubelet)) {
    const fix = `castle talosctl -- -n ${client.name} service kubelet start`;
    throw clearError([client.name], `its kubelet has stopped (${kubelet.message})`, fix);
  }
}

/** A control plane that is ready to run the pod. */
export interface Clearing {
  readonly client: TalosClient;
  /** Its active configuration with the pod. */
  readonly config: Secret;
}

/**
 * Waits for the kubelet, pulls the pod's image, and has Talos validate the pod. Removes nothing.
 * @returns undefined if etcd has no data there
 * @throws CastleError backup/etcd-data
 */
export async function prepareClearing(run: Run, client: TalosClient): Promise<Clearing | undefined> {
  const { castle, signal, timeout } = run;
  const { name } = client;
  const check = async () => {
    // Before etcd is Preparing, its disk may not be mounted.
    const etcd = await getService(client, "etcd", { signal });
    if (etcd?.state === "Preparing" && !(await etcdHasData(client, { signal }))) return "empty";
    return (await getService(client, "kubelet", { signal }))?.state === "Running" ? "ready" : undefined;
  };
  await assertEtcdClearable(run, client);
  const state = await tryPoll(() => check().catch(ignoreFailure), {
    interval: POLL_INTERVAL_MS,
    timeout,
    signal,
  });
  if (state === "empty") return undefined;
  if (state === undefined) throw clearError([name], `its kubelet did not start within ${timeout / 1000} s`);
  const [active = "", bootId] = await Promise.all([
    activeConfig(client, { signal }),
    readNodeFile(client, "/proc/sys/kernel/random/boot_id", { signal }),
  ]);
  const image = readKubeletImage(active, castle.kubernetes.version);
  await pullNodeImage(client, image, { namespace: "CRI", signal }).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
    throw new CastleError("backup/etcd-data", {
      message: `${name} cannot pull ${image}, which the restore needs: ${error.message}`,
      hint: `nothing was removed. Make the image available, and run the same command again; or add --wipe ${name} to wipe the whole partition that has etcd's data, which needs no image`,
      cause: error,
    });
  });
  const config = addClearPod(active, image, bootId.trim());
  await applyConfig(client, config, { mode: "TRY", dryRun: true, signal });
  return { client, config };
}

/**
 * Stops etcd until the next boot, and removes its data. Talos never saves a configuration in try mode.
 * @throws CastleError backup/etcd-data; `details.nodes` has the control planes that are known to have their data still
 */
export async function clearEtcd({ signal, timeout }: Run, planes: readonly Clearing[]): Promise<void> {
  await Promise.all(
    planes.map(({ client, config }) =>
      applyConfig(client, config, { mode: "TRY", tryTimeout: 2 * timeout, signal }),
    ),
  );
  const isClear = async () => {
    const found = await Promise.all(
      planes.map(({ client }) => etcdHasData(client, { signal }).catch(ignoreFailure)),
    );
    return found.every((hasData) => hasData === false) || undefined;
  };
  if (await tryPoll(isClear, { interval: POLL_INTERVAL_MS, timeout, signal })) return;
  const remaining = planes.map(async ({ client, config }) => {
    await applyConfig(client, removeClearPod(config.reveal()), { mode: "NO_REBOOT", signal });
    return (await etcdHasData(client, { signal })) ? [client.name] : [];
  });
  const names = (await Promise.all(remaining)).flat();
  if (names.length > 0)
    throw clearError(names, `the pod that does so did not finish within ${timeout / 1000} s`);
}

function clearError(
  nodes: readonly string[],
  reason: string,
  fix = `fix what castle talosctl -- -n ${nodes[0]} logs kubelet shows`,
): CastleError {
  return new CastleError("backup/etcd-data", {
    message: `Cannot remove etcd's data from ${nodes.join(", ")}: ${reason}`,
    hint: `${fix}, then run the same command again; or add ${nodes.map((name) => `--wipe ${name}`).join(" ")} to wipe the whole partition that has the data`,
    details: { nodes },
  });
}
