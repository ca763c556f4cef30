import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { type AccessRequest, issueAccess, planAccess } from "./issue-access.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import type { HintedMessage } from "../../support/errors/castle-error.ts";
import type { Secret } from "../../support/secret.ts";

/** Talos does not mark its manifest resources as sensitive, so all roles that read resources can read them. */
const MANIFESTS_WARNING = {
  message:
    "This talosconfig can read the cluster's join token, and every Secret in its inline and extra manifests. The token stays valid after the talosconfig expires or the CA is rotated; only castle rebuild --new-cluster-secrets replaces it, and wipes all nodes",
  hint: "for someone who must not read Secrets, use castle kubeconfig --role reader",
};

export interface AccessResult {
  readonly issued: { readonly path: string; readonly content: Secret; readonly expires: Date } | undefined;
  readonly expires: string;
  readonly warnings: readonly HintedMessage[];
}

/**
 * `castle kubeconfig --role` and `castle talosconfig --role`. A dry run has no `issued`.
 * Without a role, these commands only call `prepareAccessFile`.
 */
export async function runAccess(
  context: CastleContext,
  request: AccessRequest,
  dryRun: boolean,
): Promise<AccessResult> {
  const { file: credential, role } = request;
  const plan = async () => ({
    ...(await planAccess({ ...context, store: openSecretStore(context) }, request)),
    effects: [{ kind: "issue-credential" } as const],
  });
  const { plan: planned, result: issued } = await runChange(
    context,
    { dryRun },
    {
      verb: credential,
      plan,
      planWithoutLab: plan,
      checksFirst: true,
      apply: (run) => issueAccess(run, request),
    },
  );
  const expires = (issued ?? planned).expires.toISOString();
  const warnings = credential === "talosconfig" && role !== "admin" ? [MANIFESTS_WARNING] : [];
  // Standard output is the credential itself.
  for (const warning of warnings) context.report({ type: "warning", ...warning });
  return { issued, expires, warnings };
}
