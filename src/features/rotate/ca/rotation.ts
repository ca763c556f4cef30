import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { type Phase, PHASES, type AuthorityName } from "../../../formats/secrets/ca-rotation.ts";
import { readCaRotation } from "../../../cluster/infrastructure/ca-rotation.ts";
import { CREDENTIAL_NAMES } from "./phases.ts";
import { checkResumable, checkCaRotation, rotateCa } from "./rotate-ca.ts";
import { adviseRestarts } from "./kubernetes-clients.ts";
import { AUTHORITY_TITLES } from "../../../clients/talos/authorities.ts";
import { updateScheduleAfter } from "../../../cluster/backup/schedule/update-schedule.ts";
import { remindToCommit, type Rotation } from "../rotation.ts";
import { openSecretStore } from "../../../cluster/secrets/secret-store.ts";
import { findRemainingWorkers, finishWithoutCluster } from "./without-cluster.ts";
import { labNotRunningError, listMachinesOnDisk } from "../../../cluster/hypervisor/lab.ts";
import { labFoldersFor } from "../../../cluster/context/context.ts";
import { known } from "../../../spec/known.ts";
import { getLab } from "../../../spec/lab.ts";
import { withClusterApi } from "../../../cluster/infrastructure/cluster-access.ts";

const NOT_REVOKED =
  "An administrator could also read keys and tokens that a rotation does not revoke; SECURITY.md lists them";

const FINISH_IN_STORE = "replace the old CA in the secret store";
const NO_CLUSTER = "No control plane is left. To create the cluster with the new CA: castle up";

function createRotation(name: AuthorityName): Rotation {
  return {
    needsAllNodes: true,
    plan: async (context, run) => {
      const inStore = {
        resumes: true,
        steps: [FINISH_IN_STORE],
        notes: [NO_CLUSTER, ...remindToCommit(context)],
      };
      if (run === undefined) {
        const isPending = (await readCaRotation({ store: openSecretStore(context) }))?.name === name;
        const lab = labFoldersFor(context, known(getLab(context.castle)).lab);
        if (isPending && (await listMachinesOnDisk(lab)).length === 0) return inStore;
        throw await labNotRunningError(context);
      }
      const pending = await checkCaRotation(run, name);
      if (pending !== undefined && (await findRemainingWorkers(run)) !== undefined) return inStore;
      const warnings = pending === undefined ? [] : await checkResumable(run, pending);
      const first =
        pending === undefined ? [`save a new ${AUTHORITY_TITLES[name]} CA in ${run.store.description}`] : [];
      const steps = PHASES.slice(PHASES.indexOf(pending?.phase ?? "trust")).flatMap(
        (phase) => STEPS[name][phase],
      );
      return {
        resumes: pending !== undefined,
        steps: [...first, ...steps],
        warnings,
        notes: await listNotes(run, name),
      };
    },
    apply: async (context, run) => {
      // An offline store's local copy may not know of a rotation.
      await run.store.sync();
      const pending = await readCaRotation(run);
      const workers = pending?.name === name ? await findRemainingWorkers(run) : undefined;
      if (pending !== undefined && workers !== undefined) {
        await finishWithoutCluster(run, pending, workers);
        return [NO_CLUSTER, ...remindToCommit(context)];
      }
      await rotateCa(run, name, () => updateScheduleAfter(context, run));
      return listNotes(run, name);
    },
  };
}

const STEPS: Readonly<Record<AuthorityName, Record<Phase, readonly string[]>>> = {
  talos: {
    trust: ["make every node trust the new CA"],
    issue: ["give every node a certificate from it"],
    drop: ["make every node refuse the old CA, and with it every talosconfig so far"],
  },
  kubernetes: {
    trust: ["make every node trust the new CA"],
    issue: [
      "give the API servers certificates from it",
      "restart the pods of Kubernetes and the platform that use the API",
    ],
    drop: ["make every node refuse the old CA, and with it every kubeconfig so far"],
  },
};

async function listNotes(run: CastleRun, name: AuthorityName): Promise<readonly string[]> {
  const credential = CREDENTIAL_NAMES[name];
  return [
    ...(name === "kubernetes" ? await listRestarts(run) : []),
    ...remindToCommit(run),
    `Replace every copy of the ${credential}, and issue new ones for other people: castle ${credential}`,
    "Take a backup, because earlier ones have only the old CA: castle backup",
    NOT_REVOKED,
  ];
}

/** The user's workloads that may not read the new CA until they restart. */
async function listRestarts(run: CastleRun): Promise<readonly string[]> {
  const advice = await withClusterApi(run, (api) => adviseRestarts(run, api)).catch(ignoreFailure);
  return advice ?? ["Your pods that use the Kubernetes API need a restart to read the new CA: castle reboot"];
}

export const authorityRotations: Readonly<Record<string, Rotation>> = {
  "talos-ca": createRotation("talos"),
  "kubernetes-ca": createRotation("kubernetes"),
};
