import { mkdir, symlink } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { execa } from "execa";
import { CastleCommand } from "../../e2e/castle-command.ts";
import { readCodeBlocks } from "../../fixtures/manual.ts";
import type { SharedCluster } from "../shared-cluster.ts";
import { ROOT } from "../../suite.ts";

/** Each tutorial creates and deletes its own cluster. */
export const tutorial: SharedCluster = { name: "t-tutorial", create: async () => {} };

const GIT_USER = Object.fromEntries(
  ["AUTHOR", "COMMITTER"].flatMap((role) => [
    [`GIT_${role}_NAME`, "reader"],
    [`GIT_${role}_EMAIL`, "reader@example.org"],
  ]),
);

/**
 * Runs the shell blocks of a page in the cluster's folder, and prints each with its output. Only the cluster's name is
 * changed, so that the test cannot touch the lab of someone who has followed the page on this machine.
 * @returns the standard output of all blocks
 */
export async function followTutorial(castle: CastleCommand, page: string): Promise<string> {
  const blocks = readCodeBlocks(`tutorials/${page}`, "sh");
  const name = /^castle: (\w+)$/m.exec(blocks.join("\n"))?.[1];
  if (name === undefined) throw new Error(`the tutorial ${page} writes no castle.yaml`);
  const bin = join(castle.folder, "bin");
  await mkdir(bin);
  await symlink(join(ROOT, "bin/castle.js"), join(bin, "castle"));
  const env = { ...castle.environment, ...GIT_USER, PATH: [bin, process.env["PATH"]].join(delimiter) };
  const outputs: string[] = [];
  for (const block of blocks) {
    const script = block.replaceAll(new RegExp(`\\b${name}\\b`, "g"), castle.name);
    const options = { cwd: castle.folder, env, stdin: "ignore", all: true, reject: false } as const;
    const { exitCode, stdout, all } = await execa("bash", ["-euc", script], options);
    console.log(`${script}\n\n${all}`);
    if (exitCode !== 0) {
      await CastleCommand.onFailure?.(castle);
      throw new Error(`exit ${exitCode} of:\n${script}\n${all}`);
    }
    outputs.push(stdout);
  }
  return outputs.join("\n");
}
