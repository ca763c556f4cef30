import { appsSection } from "./apps.ts";
import { backupsSection } from "./backups.ts";
import { commitsSection } from "./commits.ts";
import { dashboardSection } from "./dashboard.ts";
import { diffSection } from "./diff.ts";
import { failoverSection } from "./failover.ts";
import { ghostsSection } from "./ghosts.ts";
import { helpSection } from "./help.ts";
import { momentSection } from "./moment.ts";
import { movesSection } from "./moves.ts";
import { reconcileSection } from "./reconcile.ts";
import { recoverySection } from "./recovery.ts";
import { releaseSection } from "./release.ts";
import { riseSection } from "./rise.ts";
import { platformSection } from "./platform.ts";
import { poolsSection } from "./pools.ts";
import { publishSection } from "./publish.ts";
import type { Section } from "./section.ts";
import { siteSection } from "./site.ts";
import { upgradeSection } from "./upgrade.ts";
import { volumesSection } from "./volumes.ts";
import { workerLossSection } from "./worker-loss.ts";

/** All sections, in the order in which they are run. */
export const sections: readonly Section[] = [
  helpSection,
  poolsSection,
  siteSection,
  backupsSection,
  diffSection,
  riseSection,
  platformSection,
  releaseSection,
  reconcileSection,
  appsSection,
  commitsSection,
  failoverSection,
  movesSection,
  workerLossSection,
  publishSection,
  ghostsSection,
  dashboardSection,
  upgradeSection,
  volumesSection,
  momentSection,
  recoverySection,
];
