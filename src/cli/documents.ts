import { z } from "zod";
import { changePlan } from "../cluster/plan/documents.ts";
import { accessDocuments } from "../features/access/documents.ts";
import { adoptDocuments } from "../features/adopt/documents.ts";
import { alertDocuments } from "../features/alerts/documents.ts";
import { appDocuments } from "../features/apps/documents.ts";
import { backupDocuments } from "../features/backup/documents.ts";
import { dashboardDocuments } from "../features/dashboard/documents.ts";
import { diffDocuments } from "../features/diff/documents.ts";
import { doctorDocuments } from "../features/doctor/documents.ts";
import { ghostDocuments } from "../features/ghosts/documents.ts";
import { maintenanceDocuments } from "../features/maintenance/documents.ts";
import { nodeChangeDocuments } from "../features/nodes/documents.ts";
import { publishDocuments } from "../features/publish/documents.ts";
import { resetDocuments } from "../features/reset/documents.ts";
import { restoreDocuments } from "../features/restore/documents.ts";
import { rotateDocuments } from "../features/rotate/documents.ts";
import { secretDocuments } from "../features/secrets/documents.ts";
import { selftestDocuments } from "../features/selftest/documents.ts";
import { statusDocuments } from "../features/status/documents.ts";
import { upDocuments } from "../features/up/documents.ts";
import { upgradeDocuments } from "../features/upgrade/documents.ts";
import { volumeDocuments } from "../features/volumes/documents.ts";
import { labDocuments } from "../lab/documents.ts";
import { partsDocuments } from "../parts/documents.ts";
import { specDocuments } from "../spec/command-documents.ts";
import type { Infer } from "../support/documents.ts";
import { API_VERSION } from "../formats/kubernetes-keys.ts";

/**
 * All documents that `-o json` prints, each with the schema of its fields besides apiVersion and kind. Commands are
 * type-checked against these, and docs/schemas/output is generated from them.
 */
export const documents = {
  ...accessDocuments,
  ...adoptDocuments,
  ...alertDocuments,
  ...appDocuments,
  ...backupDocuments,
  ...dashboardDocuments,
  ...diffDocuments,
  ...doctorDocuments,
  ...ghostDocuments,
  ...labDocuments,
  ...maintenanceDocuments,
  ...nodeChangeDocuments,
  ...partsDocuments,
  ...publishDocuments,
  ...resetDocuments,
  ...restoreDocuments,
  ...rotateDocuments,
  ...secretDocuments,
  ...selftestDocuments,
  ...specDocuments,
  ...statusDocuments,
  ...upDocuments,
  ...upgradeDocuments,
  ...volumeDocuments,
  Error: z
    .object({
      code: z.string().describe("A stable error code, listed in docs/reference/errors.md"),
      message: z.string(),
      hint: z.string().optional().describe("The next command, or the change to make"),
      details: z.looseObject({ plan: changePlan }).describe("Its other fields depend on the code"),
    })
    .describe("Why a command failed; every command may print it instead of its own document"),
};

export type DocumentKind = keyof typeof documents;

export type DocumentData<K extends DocumentKind> = Infer<(typeof documents)[K]>;

/** The documents of commands that change a cluster; `createCommand` adds the plan to them. */
const CHANGE_KINDS: ReadonlySet<DocumentKind> = new Set([
  "AppAdded",
  "AppRemoved",
  "CastleAdopted",
  "CastleGone",
  "CastleLeft",
  "CastleMove",
  "CastlePlan",
  "CastleRaised",
  "CastleReset",
  "CastleRestored",
  "CastleStarted",
  "CastleStopped",
  "CastleUpgrade",
  "CastleUpgradeUndone",
  "CredentialIssued",
  "CredentialRotated",
  "Ghosts",
  "GhostsCured",
  "MaintenanceEnded",
  "MaintenanceStarted",
  "NodesRebooted",
  "SelfTest",
  "VolumeDeleted",
  "VolumeMoved",
  "VolumeRestoreCanceled",
  "VolumeRestored",
]);

/** The complete document of a kind. */
export function documentShape(kind: DocumentKind): z.ZodObject {
  const shape: z.ZodObject = documents[kind];
  const { description } = shape.meta() ?? {};
  return z
    .strictObject({
      apiVersion: z.literal(API_VERSION),
      kind: z.literal(kind),
      ...shape.shape,
      ...(CHANGE_KINDS.has(kind) && { plan: changePlan }),
    })
    .meta({ title: kind, description });
}
