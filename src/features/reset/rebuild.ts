import { runStep } from "../../support/journal/step.ts";
import { formerName } from "../../formats/secrets/names.ts";
import { renderConfigs } from "../../clients/talos/config.ts";
import { generateSecrets } from "../../clients/talos/secrets.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { lanTalosconfig } from "../../cluster/infrastructure/client-config.ts";
import { markRestoreFinished } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { saveCertificates } from "../../cluster/platform/certificates/saved-certificates.ts";
import { saveClusterKeys } from "../../cluster/platform/sops-secret.ts";
import { type UpResult, up } from "../../cluster/up/up.ts";
import { reset } from "./reset.ts";

/**
 * Resets the cluster and recreates it on empty disks, with its former secrets or with new ones. An interrupted run
 * resumes when it is repeated: it wipes the nodes that are not empty yet. A cluster without credentials has nothing to
 * wipe. An interrupted restore is abandoned.
 * @param identityStore if given, the cluster gets new secrets, which are written through it
 */
export async function rebuild(run: CastleRun, identityStore?: CastleRun["store"]): Promise<UpResult> {
  // A store that cannot keep them must refuse before the wipe.
  await identityStore?.put({});
  if ((await run.store.get("talosconfig")) !== undefined) {
    await Promise.all([saveCertificates(run), saveClusterKeys(run)]);
    await reset(run);
  }
  await markRestoreFinished(run);
  if (identityStore !== undefined) await changeIdentity({ ...run, store: identityStore });
  return up(run);
}

/**
 * Gives the cluster new authorities, tokens and keys under the same name. The old ones stay in the store under another
 * name. The talosconfig changes in the same call, so that the next run after an interruption can reach the new nodes.
 * Only for empty nodes.
 */
export async function changeIdentity(run: CastleRun): Promise<void> {
  const { castle, infrastructure, home, programs, report, signal, store } = run;
  await runStep(
    report,
    { id: "new-identity", title: "New secrets generated, old secrets saved" },
    async () => {
      const [former, diskKey] = await Promise.all([store.get("talos-secrets"), store.get("disk-key")]);
      if (former === undefined) return { detail: "no previous secrets" };
      const tool = { path: programs.talosctl, folder: home.talos, signal };
      const bundle = await generateSecrets(tool, castle.talos.version);
      const { talosconfig } = await renderConfigs(tool, castle, infrastructure.nodes, { bundle, diskKey });
      const name = formerName(former);
      await store.put({
        [name]: former,
        "talos-secrets": bundle,
        talosconfig: lanTalosconfig(castle, talosconfig),
      });
      return { detail: `old secrets saved as ${name}` };
    },
  );
}
