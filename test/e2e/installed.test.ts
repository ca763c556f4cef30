import { join } from "node:path";
import { execa } from "execa";
import { expect, onTestFinished, test } from "vitest";
import {
  commitCheckout,
  createPathWithoutNode,
  installArchive,
  installPackage,
} from "../fixtures/installed-package.ts";
import { CastleCommand } from "./castle-command.ts";

test.each([
  ["a packed file", (folder: string) => installPackage(folder)],
  ["a Git URL", (folder: string) => installPackage(folder, commitCheckout)],
  ["the archive", installArchive],
])("castle from %s creates a lab cluster without the checkout", async (_, install) => {
  const lab = await CastleCommand.prepare("t-installed");
  onTestFinished(() => lab.remove());
  const { program } = await install(join(lab.folder, "prefix"));
  const path = install === installArchive && { PATH: await createPathWithoutNode(join(lab.folder, "path")) };
  await lab.spec("nodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }\n");
  const castle = async (...args: string[]) =>
    (await execa(program, args, { cwd: lab.folder, env: { ...lab.environment, ...path } })).stdout;

  expect(await castle("up")).toContain("1 node Ready");
  expect(await castle("kubectl", "--", "get", "nodes")).toMatch(/t-installed-cp-1 +Ready/);
  await castle("lab", "down", "--yes");
  expect(await lab.findLeftovers()).toEqual([]);
});
