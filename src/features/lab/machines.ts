import { stripVTControlCharacters } from "node:util";
import type { HostContext } from "../../cluster/context/context.ts";
import { assertRoot } from "../../cluster/hypervisor/lab.ts";
import { readSpecFile } from "../../cluster/config/spec-file.ts";
import { findLab } from "../../lab/daemon/launch.ts";
import { readSettings } from "../../lab/daemon/settings.ts";
import type { LabFolders } from "../../lab/folders.ts";
import { prepareExecCgroup } from "../../lab/machine/cgroup.ts";
import { consoleSinceBoot } from "../../lab/machine/console.ts";
import { machineNames, runcRoot } from "../../lab/machine/names.ts";
import { resolveNodeName } from "../../spec/node-names.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import { findMachine, requireRunningLab, resolveLabFolders } from "./find-lab.ts";

export interface ConsoleOutput {
  readonly lab: string;
  readonly path: string;
  readonly text: string;
}

/** Reads the console output since the last power-on, also of a machine that is off. `path` is the file that has it. */
export async function readConsole(context: HostContext, file: string, node: string): Promise<ConsoleOutput> {
  assertRoot(context);
  const folders = await resolveLabFolders(context, file);
  const vmid = await findVmId(context, folders, { file, node });
  const { console } = machineNames(folders, vmid);
  // Firmware and boot loaders clear the screen.
  const text = stripVTControlCharacters(await consoleSinceBoot(console)).replaceAll("\r", "");
  return { lab: folders.lab, path: console, text };
}

async function findVmId(
  context: HostContext,
  folders: LabFolders,
  { file, node }: { readonly file: string; readonly node: string },
): Promise<number> {
  const running = await findLab(folders);
  if (running !== undefined) return (await findMachine(folders.lab, running.control, node)).vmid;
  const { castle } = await readSpecFile(context, file);
  const wanted = resolveNodeName(castle, node);
  const known = castle.nodes.find(({ name, vmid }) => name === wanted || String(vmid) === node);
  if (known !== undefined) return known.vmid;
  throw new CastleError("lab/unknown-machine", {
    message: `${file} has no node ${node}; it has ${castle.nodes.map(({ name }) => name).join(", ")}`,
  });
}

interface ExecRequest {
  readonly file: string;
  readonly node: string;
  readonly command: readonly string[];
  /** Run a program of this host in the machine's network. */
  readonly network: boolean;
  readonly hasTerminal: boolean;
}

/**
 * Returns the program of this host, with its arguments, that runs a command in a machine.
 * @throws CastleError lab/refused, machine/not-running, command/usage
 */
export async function prepareExec(
  context: HostContext,
  { file, node, command, network, hasTerminal }: ExecRequest,
): Promise<readonly string[]> {
  assertRoot(context);
  if (command.length === 0) {
    throw new CastleError("command/usage", {
      message: "castle lab exec needs a command",
      hint: `castle lab exec ${node} -- ls /`,
    });
  }
  const folders = await resolveLabFolders(context, file);
  const { control } = await requireRunningLab(context, folders);
  const machine = await findMachine(folders.lab, control, node);
  if (machine.accelerator !== undefined) {
    throw new CastleError("lab/refused", {
      message: `${machine.name} is a virtual machine, and Talos has no shell`,
      hint: `castle talosctl -- -n ${machine.addresses[0]} debug IMAGE runs a container on it`,
    });
  }
  if (machine.state !== "running") {
    throw new CastleError("machine/not-running", {
      message: `${machine.name} is off`,
      hint: `castle lab power on ${machine.name}`,
    });
  }
  const { container, namespace, cgroup } = machineNames(folders, machine.vmid);
  if (network) return ["nsenter", `--net=/run/netns/${namespace}`, "--", ...command];
  const settings = await readSettings(folders);
  if (settings === undefined) throw new Error(`lab ${folders.lab} runs without settings`);
  const runc = [
    settings.parts.runc,
    "--root",
    runcRoot(folders.lab),
    "exec",
    ...(hasTerminal ? ["--tty"] : []),
  ];
  return [...runc, ...(await prepareExecCgroup(cgroup)), container, ...command];
}

export type PowerAction = "on" | "off" | "cut";

export interface PowerResult {
  readonly lab: string;
  readonly machine: string;
  readonly action: PowerAction;
}

export async function setPower(
  context: HostContext,
  file: string,
  node: string,
  action: PowerAction,
): Promise<PowerResult> {
  const folders = await resolveLabFolders(context, file);
  const { control } = await requireRunningLab(context, folders);
  const machine = await findMachine(folders.lab, control, node);
  await runStep(context.report, { id: "power", title: `${machine.name}: power ${action}` }, async () => {
    await control.call("power", { vmid: machine.vmid, action });
  });
  return { lab: folders.lab, machine: machine.name, action };
}
