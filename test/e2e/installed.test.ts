import { join } from "node:path";
import { execa } from "execa";
import { expect, onTestFinished, test } from "vitest";
import { commitCheckout, installPackage, packCheckout } from "../fixtures/installed-package.ts";
import { CastleCommand } from "./castle-command.ts";

test.each([
  ["a packed file", packCheckout],
  ["a Git URL", commitCheckout],
])("the package from %s creates a lab cluster without the checkout", async (_, prepare) => {
  const lab = await CastleCommand.prepare("t-installed");
  onTestFinished(() => lab.remove());
  const { program } = await installPackage(join(lab.folder, "prefix"), prepare);
  await lab.spec("nodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }\n");
  const castle = async (...args: string[]) =>
    (await execa(program, args, { cwd: lab.folder, env: lab.environment })).stdout;

  expect(await castle("up")).toContain("1 node Ready");
  expect(await castle("kubectl", "--", "get", "nodes")).toMatch(/t-installed-cp-1 +Ready/);
  await castle("lab", "down", "--yes");
  expect(await lab.findLeftovers()).toEqual([]);
});
