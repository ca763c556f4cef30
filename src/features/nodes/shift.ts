import { isDeepStrictEqual } from "node:util";
import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import type { Castle } from "../../spec/castle.ts";
import { listPhysical } from "../../spec/metal.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { changeLedger, releaseLeases } from "../../cluster/infrastructure/ledger/ledger.ts";
import { deleteMachines } from "../../cluster/infrastructure/machines.ts";
import { saveCertificates } from "../../cluster/platform/certificates/saved-certificates.ts";
import { saveClusterKeys } from "../../cluster/platform/sops-secret.ts";
import { reset } from "../reset/reset.ts";
import { up, type UpResult } from "../../cluster/up/up.ts";
import { runForCastle, type SpecEdit, writeSpec } from "../../cluster/node/spec-edit.ts";

/**
 * Moves the cluster to other addresses: every node is wiped at its old address and verified to be empty, its machine is
 * recreated at the new one, and the cluster is created there with its former secrets and certificates. castle.yaml is
 * edited once nothing is left at the old addresses. If it is interrupted before the edit, the same command resumes at
 * the old addresses; after the edit, it is equivalent to `up`.
 */
export async function shiftCastle(run: CastleRun, edit: SpecEdit): Promise<UpResult> {
  if (changesNodeAddresses(run, edit)) {
    if ((await run.store.get("talosconfig")) !== undefined) {
      await Promise.all([saveCertificates(run), saveClusterKeys(run)]);
      await reset(run);
    }
    const step = { id: "machines-gone", title: "Machines deleted at the old addresses" };
    await runStep(run.report, step, async () => {
      const gone = await deleteMachines(run, step.id, run.castle.nodes);
      return { detail: gone.length === 0 ? "none" : gone.join(", ") };
    });
    await changeLedger(run.home, (ledger) => releaseLeases(ledger, ledger.leases));
  }
  await runStep(run.report, { id: "spec", title: "castle.yaml" }, async () => {
    await writeSpec(run, edit);
    return { detail: edit.text === edit.before ? "unchanged" : "edited" };
  });
  return up(runForCastle(run, edit));
}

/** @throws CastleError infra/unmanaged-machine */
export function assertMovable(castle: Castle): void {
  const names = listPhysical(castle).map(({ name }) => name);
  if (names.length === 0) return;
  throw new CastleError("infra/unmanaged-machine", {
    message: `castle cannot change the address of a physical machine: ${names.join(", ")}`,
    hint: 'nothing was changed; see "Change addresses" in docs/reference/physical-machines.md',
  });
}

/** Whether the VIP or a node's address changes. A new range for load balancers alone needs no wipe. */
export function changesNodeAddresses(
  { castle }: Pick<CastleRun, "castle">,
  { castle: edited }: SpecEdit,
): boolean {
  return !isDeepStrictEqual(addressesOf(castle), addressesOf(edited));
}

function addressesOf({ network, nodes }: Castle): readonly (string | undefined)[] {
  return [network.vip, ...nodes.map(({ address }) => address)];
}
