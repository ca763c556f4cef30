import { it, onTestFinished } from "vitest";
import { CastleCommand } from "../../e2e/castle-command.ts";
import { expectSelfTestPasses } from "../../e2e/selftest.ts";
import { canRunLab } from "../../fixtures/parts.ts";

it.skipIf(!canRunLab)("the self-test passes with a virtual machine", { timeout: 7_200_000 }, async () => {
  const castle = await CastleCommand.prepare("t-selftest");
  onTestFinished(() => castle.remove());
  await castle.spec("nodes: { controlPlanes: { count: 1, driver: qemu }, workers: { count: 0 } }\n");
  await expectSelfTestPasses(castle);
});
