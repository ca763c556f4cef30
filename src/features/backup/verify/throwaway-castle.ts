import { join } from "node:path";
import { rm } from "node:fs/promises";
import { changeCastle } from "../../../cluster/change/change-castle.ts";
import { type CastleContext, labFoldersFor } from "../../../cluster/context/context.ts";
import { labExists } from "../../../cluster/hypervisor/lab.ts";
import { runStep } from "../../../support/journal/step.ts";
import { closeLab } from "../../../lab/daemon/close.ts";
import { assertBootable } from "../../../lab/host-kernel.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { castleHome } from "../../../cluster/infrastructure/home.ts";
import { withLocalLock } from "../../../cluster/change/lock/local-lock.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { getLab } from "../../../spec/lab.ts";
import { ensureCastleParts } from "../../../cluster/hypervisor/prerequisites.ts";
import type { BackupContents } from "../../../formats/backup/contents.ts";
import { isSecretName } from "../../../formats/secrets/names.ts";
import type { SecretValues } from "../../../clients/secrets/store.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { LAB_HOSTS } from "../../../spec/defaults.ts";
import { macAddresses, nodeName, vmId } from "../../../spec/identity.ts";
import { throwawayHypervisor } from "../../../cluster/infrastructure/throwaway-hypervisor.ts";
import { findReleases } from "../../../parts/releases.ts";
import { exists } from "../../../support/exists.ts";
import { resolveBackup } from "../../../spec/resolve-platform.ts";

interface ThrowawayOptions {
  /** Runs in its own lab. */
  readonly castle: Castle;
  /** Its folder in the real cluster's home. */
  readonly folder: string;
  /** Shown to other users while the lock is held. */
  readonly command: string;
  readonly verb: string;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout: number | undefined;
}

/**
 * Runs work on a temporary cluster in a local lab, alongside the real cluster. The temporary cluster is always
 * removed afterward.
 */
export async function withThrowawayCastle<T>(
  context: CastleContext,
  { castle, folder: name, command, verb, installTools, timeout }: ThrowawayOptions,
  work: (run: CastleRun, throwaway: CastleContext) => Promise<T>,
): Promise<T> {
  assertBootable(castle.talos.version, () => `run the command without --${verb}`);
  const throwaway = await locateThrowaway(context, castle, name);
  await ensureCastleParts(throwaway, installTools);
  return withLocalLock(`${throwaway.folder}.lock`, command, async () => {
    // Left behind by a killed run.
    await removeThrowaway(throwaway);
    try {
      return await changeCastle(throwaway, { verb, timeout }, (run) => work(run, throwaway));
    } finally {
      await runStep(context.report, { id: "away", title: "Temporary cluster removed" }, async () => {
        await removeThrowaway(throwaway);
        return undefined;
      });
    }
  });
}

/** Removes what a killed run has left. Fails while another run uses the temporary cluster. */
export async function removeAbandonedCastle(
  context: CastleContext,
  { castle, folder, command }: Pick<ThrowawayOptions, "castle" | "folder" | "command">,
): Promise<void> {
  const throwaway = await locateThrowaway(context, castle, folder);
  if (await exists(throwaway.folder))
    await withLocalLock(`${throwaway.folder}.lock`, command, () => removeThrowaway(throwaway));
}

async function locateThrowaway(context: CastleContext, castle: Castle, name: string): Promise<CastleContext> {
  const folder = join((await castleHome(context.folder, context.castle.name)).folder, name);
  return { ...context, castle, folder, path: join(folder, "castle.yaml"), text: "", isTemporary: true };
}

async function removeThrowaway(context: CastleContext): Promise<void> {
  const { castle, folder } = context;
  const lab = getLab(castle)?.lab;
  if (lab !== undefined && (await labExists(context, lab))) {
    await closeLab({ folders: labFoldersFor(context, lab), keepDisks: false });
  }
  await rm(folder, { recursive: true, force: true });
}

export function toSecretValues(secrets: BackupContents["secrets"]): SecretValues {
  return Object.fromEntries([...secrets].filter(([name]) => isSecretName(name)));
}

/**
 * The cluster on which a backup is verified: one control plane in a separate lab. It uses the original addresses,
 * because certificates and endpoints contain them. One node is enough: a real restore also recovers the snapshot on one
 * control plane, and the others join afterward. It runs the nearest versions that a lab has.
 *
 * It has no VIP. The snapshot has the election for that address, and etcd renews the former holder's 60-second lease
 * when it starts, so the node would get the VIP only a minute later.
 */
export function createThrowawaySpec(castle: Castle): Castle {
  const hypervisor = throwawayHypervisor(castle, { purpose: "proof", hosts: LAB_HOSTS });
  const name = hypervisor.lab;
  const releases = findReleases({ talos: castle.talos.version, kubernetes: castle.kubernetes.version });
  const [first] = controlPlanes(castle);
  if (first === undefined) throw new Error("expected at least one control plane");
  const { cidr, prefix, gateway, dns, ntp, vlan, cni, kubeProxy, coreDns } = castle.network;
  return {
    name,
    backup: resolveBackup("off"),
    network: {
      cidr,
      prefix,
      gateway,
      dns,
      ntp,
      kubeProxy,
      coreDns,
      ...(vlan === undefined ? {} : { vlan }),
      // The API server needs no pod network, so neither Cilium's parts nor a bootstrap chart.
      cni: cni === "flannel" ? cni : "none",
    },
    nodes: [createThrowawayNode(name, first)],
    hypervisor,
    // Patches and extensions are for machines that a lab does not have.
    talos: { version: releases.talos, patches: [], extensions: [], kernelArgs: [] },
    kubernetes: { version: releases.kubernetes },
    secrets: { kind: "file" },
    sites: [],
  };
}

function createThrowawayNode(castle: string, first: CastleNode): CastleNode {
  const name = nodeName(castle, "controlplane", 0);
  return {
    name,
    role: "controlplane",
    address: first.address,
    mac: macAddresses(castle, [name]).get(name) ?? first.mac,
    vmid: vmId(castle, { role: "controlplane", index: 0 }),
    host: LAB_HOSTS[0] ?? "pve1",
    cores: 2,
    memory: 2048,
    disk: 10,
    pool: first.pool,
    workloads: false,
    disks: [],
    nics: [],
    pci: [],
    usb: [],
    labels: {},
    taints: [],
    extensions: [],
    patches: [],
  };
}
