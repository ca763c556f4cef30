import { afterAll, afterEach, beforeAll, expect } from "vitest";
import { CastleCommand } from "../e2e/castle-command.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import {
  canAttach,
  clearCluster,
  openCluster,
  readState,
  removeCluster,
  type SharedCluster,
  writeState,
} from "./shared-cluster.ts";

/** Creating a cluster may have to compile its fixtures. */
const SETUP_TIMEOUT_MS = 3_600_000;

interface ScenarioOptions {
  /** Its tests create the cluster, so it starts with an empty folder. */
  readonly createsCluster?: boolean;
  /** It leaves a cluster that no other scenario can use. */
  readonly isLast?: boolean;
}

/**
 * Gives the tests of a file the running cluster of that name, or creates it. They must leave it healthy.
 * It is deleted afterward, unless it was running before or CASTLE_TEST_KEEP is 1.
 */
export function useCluster(
  cluster: SharedCluster,
  { createsCluster = false, isLast = false }: ScenarioOptions = {},
): CastleCommand {
  const castle = openCluster(cluster.name);
  const outcomes = new Set<string | undefined>();
  let wasRunning = false;
  let env = {};

  beforeAll(async () => {
    const scenario = expect.getState().testPath ?? "";
    const state = await readState(castle);
    CastleCommand.prepared.push(castle);
    wasRunning = state !== undefined && (await castle.lab().then(Boolean, () => false));
    if (wasRunning && !createsCluster && canAttach(state, scenario)) Object.assign(castle.env, state.env);
    else {
      await clearCluster(castle);
      if (!createsCluster) await cluster.create(castle);
    }
    env = { ...castle.env };
    await writeState(castle, { env, unfinished: scenario });
  }, SETUP_TIMEOUT_MS);

  stopAfterFailure();
  afterEach(({ task }) => void outcomes.add(task.result?.state));

  afterAll(async () => {
    const hasPassed = outcomes.size > 0 && !outcomes.has("fail");
    const isKept = wasRunning || process.env["CASTLE_TEST_KEEP"] === "1";
    if (!isKept || (isLast && hasPassed)) await removeCluster(castle.name);
    else if (hasPassed) await writeState(castle, { env });
  });

  return castle;
}
