import { isRemediationPaused, pauseRemediation } from "../../clients/flux/remediation.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { siteIssuer } from "../../manifests/platform/issuers.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { readOutdatedProtection } from "../backup/take/protection.ts";
import { ownsFields, releaseAllFields } from "../backup/volumes/claims/field-ownership.ts";
import { listRecoveries } from "../backup/volumes/holds.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import type { PlatformEndpoints } from "../infrastructure/infrastructure.ts";
import { adoptClusterCertificates, findFormerDirectory } from "../platform/certificates/certificate.ts";

/* What `castle up` changes in a running cluster only because an earlier release has left it that way. */

export interface MigrationQuery extends Pick<CastleRun, "castle" | "store" | "signal"> {
  readonly api: KubernetesApi;
}

export interface MigrationRun extends MigrationQuery, Pick<CastleRun, "report" | "timeout"> {
  /** Waits until the platform is in the repository. Undefined without gitops. */
  readonly findEndpoints: () => Promise<PlatformEndpoints | undefined>;
}

interface Migration {
  /** For the plan. */
  readonly description: string;
  /** Only reads. */
  isDue(query: MigrationQuery): Promise<boolean>;
  /** Every `up` calls it, so it changes nothing unless it is due. Absent if a later phase makes the change anyway. */
  apply?(run: MigrationRun): Promise<void>;
}

const MIGRATIONS: readonly Migration[] = [
  {
    // 0.5.0 stayed the manager of the objects that it created, so the next `helm upgrade` had a conflict.
    description: "the fields of the claims that castle has created would be left to their applications",
    isDue: ({ api, signal }) => ownsFields(api, signal),
    apply: releaseAllFields,
  },
  {
    // 0.5.0 held claims without this policy, so Flux could uninstall a release whose pods were waiting for their data.
    description: "Helm's remediation would pause until the held claims have their data",
    isDue: hasUnguardedHolds,
    apply: (run) =>
      withApiRetry(run, async () => {
        if (await hasUnguardedHolds(run)) await pauseRemediation(run.api, run.signal);
      }),
  },
  {
    // cb11b8c had its own controller. `prepareCertManager` does this earlier if the cluster already runs Flux.
    description: "cert-manager would take over the certificates of castle's former ACME controller",
    isDue: hasFormerCertificates,
    apply: adoptFormerCertificates,
  },
  {
    // Every `up` ends by installing its own program in the schedule.
    description: "the backup schedule would run this version of castle",
    isDue: async ({ castle, store }) =>
      castle.backup.schedule !== undefined &&
      (await readOutdatedProtection(store).catch(ignoreFailure)) !== undefined,
  },
];

/** The descriptions of the migrations that are due. */
export async function planMigrations(query: MigrationQuery): Promise<readonly string[]> {
  const due = await Promise.all(MIGRATIONS.map((migration) => migration.isDue(query)));
  return MIGRATIONS.filter((_, index) => due[index]).map(({ description }) => description);
}

/** Has to run before `up` installs anything that applies claims or orders certificates. */
export async function runMigrations(run: MigrationRun): Promise<void> {
  for (const migration of MIGRATIONS) await migration.apply?.(run);
}

async function hasUnguardedHolds({ api, signal }: MigrationQuery): Promise<boolean> {
  return (await listRecoveries(api, signal)).length > 0 && !(await isRemediationPaused(api, signal));
}

async function hasFormerCertificates({ castle, api, signal }: MigrationQuery): Promise<boolean> {
  const sites = castle.ingress?.tls === undefined ? [] : (castle.sites ?? []);
  const directories = await Promise.all(sites.map((site) => findFormerDirectory(api, site, signal)));
  return directories.some((directory) => directory !== undefined);
}

async function adoptFormerCertificates(run: MigrationRun): Promise<void> {
  const { castle, api, signal } = run;
  if (!(await withApiRetry(run, () => hasFormerCertificates(run)))) return;
  const endpoints = await run.findEndpoints();
  const issuer = endpoints && siteIssuer(castle, endpoints.acme);
  if (issuer !== undefined)
    await withApiRetry(run, () => adoptClusterCertificates(api, castle.sites ?? [], issuer, signal));
}
