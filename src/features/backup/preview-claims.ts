import { type BackupClaim, describeOmitted } from "../../cluster/backup/files/claims.ts";
import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { surveyClaims } from "../../cluster/backup/volumes/selection.ts";

/** A cluster without quorum can be backed up, although its API does not respond. */
const SURVEY_TIMEOUT_MS = 5_000;

/** What a backup would do with each claim. Undefined, with a warning, if the claims cannot be listed. */
export async function previewClaims(context: CastleContext): Promise<readonly BackupClaim[] | undefined> {
  const { castle, report, signal } = context;
  try {
    const claims = await withKubernetesApi(context, openSecretStore(context), (api) =>
      surveyClaims(api, castle.backup.volumes, abortAfter(signal, SURVEY_TIMEOUT_MS)),
    );
    return claims.map((one) =>
      one.choice === "included"
        ? { claim: one.claim, state: "backed-up" }
        : describeOmitted({ ...one, excluded: one.choice === "excluded" }),
    );
  } catch (error) {
    if (!(error instanceof CastleError) || signal.aborted) throw error;
    const cause = isFailure(error) ? error.message : "the Kubernetes API does not respond";
    report({ type: "warning", message: `It is unknown which claims the backup would have: ${cause}` });
    return undefined;
  }
}
