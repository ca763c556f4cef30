import { once } from "node:events";
import { exit } from "node:process";
import { identifyProgram, labFoldersFor } from "../../../cluster/context/context.ts";
import { runDaemon } from "../../../lab/daemon/daemon.ts";
import { readSettings } from "../../../lab/daemon/settings.ts";
import { parseAgentOptions, runAgent } from "../../../lab/lan/agent.ts";
import type { CommandLine } from "../../context.ts";

/** The daemon of a lab, which `castle lab up` starts. */
export async function serveLab(this: CommandLine, _flags: object, lab: string): Promise<void> {
  const folders = labFoldersFor(this, lab);
  const settings = await readSettings(folders);
  if (settings === undefined) throw new Error(`lab ${lab} has no settings in ${folders.settings}`);
  const log = (line: string) => this.process.stdout.write(`${this.now().toISOString()} ${line}\n`);
  const { env, signal } = this;
  await runDaemon({ folders, settings, program: await identifyProgram(this), env, signal, log });
}

/** The process in the lab's network, which the daemon starts. */
export async function serveAgent(this: CommandLine, _flags: object, options: string): Promise<void> {
  const agent = await runAgent(parseAgentOptions(options));
  if (!this.signal.aborted) await once(this.signal, "abort");
  await agent.close();
  // Connections to machines that lost their power would keep this process alive until the daemon kills it.
  exit(0);
}
