import { afterAll, beforeAll, describe } from "vitest";
import { CastleCommand } from "../e2e/castle-command.ts";
import { SeededRandom } from "../e2e/seed.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { testChaos } from "../fixtures/test-chaos.ts";

const seed = new SeededRandom();

describe.skipIf(!canRunLab)(`a cluster under random operations (CASTLE_TEST_SEED=${seed.value})`, () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-chaos-long");
    await castle.spec("nodes: { controlPlanes: { count: 3 }, workers: { count: 1 } }\n");
    await castle.run("up");
  });
  // What the machine has left is looked for there.
  afterAll(() => castle.remove());

  /** CASTLE_TEST_OPERATIONS makes the walk longer or shorter. */
  testChaos(() => castle, seed, Number(process.env["CASTLE_TEST_OPERATIONS"] ?? 30));
});
