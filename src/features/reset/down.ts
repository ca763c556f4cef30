import { rm } from "node:fs/promises";
import { runStep } from "../../support/journal/step.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { assertPlanned } from "../../cluster/infrastructure/effects.ts";
import {
  deleteDataDisks,
  keepAdoptedDisks,
  listAdoptedDisks,
  listDataDisks,
} from "../../cluster/infrastructure/data-disks.ts";
import { forgetCastle } from "../../cluster/infrastructure/discovery.ts";
import { askProviders } from "../../cluster/infrastructure/providers.ts";
import { shutDownStorageNodes } from "../../cluster/infrastructure/shut-down.ts";
import { saveCertificates } from "../../cluster/platform/certificates/saved-certificates.ts";
import { saveManifests } from "../../cluster/platform/gitops/saved-manifests.ts";
import { saveClusterKeys } from "../../cluster/platform/sops-secret.ts";
import { saveVolumesBeforeWipe } from "../../cluster/backup/restore/external-volumes.ts";
import type { Machine } from "../../clients/machines/provider.ts";

export function listOwnMachines(run: CastleRun): Promise<readonly Machine[]> {
  return askProviders(run, ({ manager }, own) => manager?.listOwn(own, run.home));
}

/**
 * Deletes the cluster's machines. Secrets and data disks stay, so that the next `up`
 * creates the same cluster. A second run changes nothing.
 * @param environment for Git: PATH, HOME, proxies
 * @returns the names of the deleted machines
 */
export async function down(
  run: CastleRun,
  environment: Readonly<Record<string, string | undefined>>,
  { keepsVolumes }: { readonly keepsVolumes: boolean },
): Promise<readonly string[]> {
  const { home, report } = run;
  const machines = await listOwnMachines(run);
  assertPlanned(run, "delete-machine", machines);
  await Promise.all([
    saveCertificates(run),
    saveClusterKeys(run),
    saveManifests(run, environment),
    saveVolumesBeforeWipe(run),
  ]);
  if (keepsVolumes) {
    await shutDownStorageNodes(run, run.castle.nodes);
    await keepAdoptedDisks(
      run,
      run.castle.nodes.filter((node) => machines.some(({ vmid }) => vmid === node.vmid)),
    );
  }
  const { deleted } = await runStep(report, { id: "machines", title: "Machines deleted" }, async () => {
    const deleted = await askProviders(run, ({ manager }, own) => manager?.remove(own, "machines"));
    return { deleted, detail: deleted.length === 0 ? "none" : deleted.join(", ") };
  });
  if (deleted.length > 0) {
    await runStep(report, { id: "forget", title: "Nodes removed from discovery" }, () => forgetCastle(run));
  }
  await Promise.all(
    [home.kubeconfig, home.talosconfig, home.ledger].map((file) => rm(file, { force: true })),
  );
  return deleted;
}

/** Deletes the data disks of a cluster that has no machines. */
export async function deleteVolumes(run: CastleRun): Promise<void> {
  const present = [...(await listDataDisks(run)), ...(await listAdoptedDisks(run))];
  assertPlanned(
    run,
    "delete-data-disk",
    present.map(({ node }) => ({ name: node })),
  );
  await runStep(run.report, { id: "data-disks", title: "Data disks deleted" }, async () => {
    await deleteDataDisks(run);
    await askProviders(run, ({ disks }, own) => disks?.removeAdopted(own));
    return { detail: present.map(({ volume }) => volume).join(", ") || "none" };
  });
}
