import { copyFile, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { parseDocument } from "yaml";
import { z } from "zod";
import { closeLab } from "../../src/lab/daemon/close.ts";
import { type RunningLab, findLab } from "../../src/lab/daemon/launch.ts";
import { readOwner } from "../../src/lab/daemon/owner.ts";
import { labFolders } from "../../src/lab/folders.ts";
import { findLabLeftovers } from "../../src/lab/machine/lab-leftovers.ts";
import { findLeftoversByPrefix } from "../fixtures/lab-leftovers.ts";
import { isCi } from "../../src/support/ci.ts";
import type { Installation } from "../fixtures/released-castle.ts";

const EXECUTABLE = fileURLToPath(new URL("../../bin/castle.js", import.meta.url));

/**
 * Milliseconds between two calls of castle in a wait: each takes processor time from the nodes that the wait is for.
 */
export const COMMAND_INTERVAL_MS = 2_000;

/** Options of `expect.poll` for a state that a cluster reaches by itself. The timeout only ends a test that hangs. */
export const EVENTUALLY = { interval: COMMAND_INTERVAL_MS, timeout: 240_000 } as const;

export interface CommandResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** `castle` as a user calls it, in a folder with a castle.yaml and with labs and an identity of its own. */
export class CastleCommand {
  readonly folder: string;
  readonly name: string;
  /** More of the environment, for example the credentials of a secret store. */
  readonly env: Record<string, string> = {};
  /** Undefined: the castle of this checkout is called. */
  installation: Installation | undefined;
  readonly #states: string;
  readonly #outputs: string[] = [];
  /** Called before a command that had to succeed throws. */
  static onFailure: ((castle: CastleCommand) => Promise<void>) | undefined;
  /** Once it is aborted, `run` throws. `remove` still works. */
  static signal: AbortSignal | undefined;
  /** The castles of this file. */
  static readonly prepared: CastleCommand[] = [];

  constructor(folder: string, name: string, states = join(folder, "labs")) {
    this.folder = folder;
    this.name = name;
    this.#states = states;
  }

  static async prepare(name: string): Promise<CastleCommand> {
    // A run that was killed has left its lab, under the name that this one needs.
    await removeLab(name);
    const castle = new CastleCommand(await mkdtemp(join(tmpdir(), `castle-${name}-`)), name);
    CastleCommand.prepared.push(castle);
    return castle;
  }

  /** The same castle from another machine, as far as one machine can be two: a home with nothing in it but the spec. */
  async elsewhere(): Promise<CastleCommand> {
    const folder = await mkdtemp(join(tmpdir(), `castle-${this.name}-elsewhere-`));
    await copyFile(join(this.folder, "castle.yaml"), join(folder, "castle.yaml"));
    return new CastleCommand(folder, this.name, this.#states);
  }

  get labs() {
    return labFolders(this.#states, this.name);
  }

  /** Its lab, which is up. */
  async lab(): Promise<RunningLab> {
    const lab = await findLab(this.labs);
    if (lab === undefined) throw new Error("the lab is not up");
    return lab;
  }

  get home(): string {
    return join(this.folder, ".castle", this.name);
  }

  /** All that castle has printed, but for commands that were asked for credentials. */
  get outputs(): readonly string[] {
    return this.#outputs;
  }

  async spec(yaml: string): Promise<void> {
    await writeFile(
      join(this.folder, "castle.yaml"),
      `castle: ${this.name}\nhypervisor: { lab: { name: ${this.name} } }\n${yaml}`,
    );
  }

  readSpec(): Promise<string> {
    return readFile(join(this.folder, "castle.yaml"), "utf8");
  }

  /** Sets a key of castle.yaml, or deletes it if the value is undefined. */
  async editSpec(path: readonly string[], value: unknown): Promise<void> {
    const document = parseDocument(await this.readSpec());
    if (value === undefined) document.deleteIn(path);
    else document.setIn(path, value);
    await writeFile(join(this.folder, "castle.yaml"), document.toString());
  }

  /** What its commands find in their environment beside that of the tests. */
  get environment(): Readonly<Record<string, string>> {
    return {
      CASTLE_LABS: this.#states,
      XDG_CONFIG_HOME: join(this.folder, "config"),
      XDG_DATA_HOME: join(this.folder, "data"),
      XDG_STATE_HOME: join(this.folder, "state"),
      ...(isCi(process.env) && { CI: "false" }),
      ...this.env,
    };
  }

  /** A JSON file beside the spec. @returns its path */
  async file(name: string, content: unknown): Promise<string> {
    const path = join(this.folder, name);
    await writeFile(path, JSON.stringify(content));
    return path;
  }

  /** Starts castle and leaves it running. */
  start(...args: readonly string[]) {
    return this.#spawn(process.execPath, [], args);
  }

  /** The same, but kills castle and the programs that it has started after so many seconds. */
  startWithTimeout(seconds: number, ...args: readonly string[]) {
    return this.#spawn("timeout", ["--signal=KILL", String(seconds), process.execPath], args);
  }

  #spawn(program: string, before: readonly string[], args: readonly string[]) {
    return execa(program, [...before, this.installation?.program ?? EXECUTABLE, ...args], {
      cwd: this.folder,
      env: { ...this.environment, ...this.installation?.env },
      stdin: "ignore",
      reject: false,
    });
  }

  async try(...args: readonly string[]): Promise<CommandResult> {
    const { exitCode, signal, stdout, stderr } = await this.start(...args);
    this.#outputs.push(stdout, stderr);
    return { exitCode: exitCode ?? (signal === undefined ? -1 : 128), stdout, stderr };
  }

  /** @returns standard output @throws Error with all that castle said, where it did not end with 0 */
  async run(...args: readonly string[]): Promise<string> {
    CastleCommand.signal?.throwIfAborted();
    const { exitCode, stdout, stderr } = await this.try(...args);
    if (exitCode === 0) return stdout;
    const pressure = await describePressure();
    await CastleCommand.onFailure?.(this);
    throw new Error(`castle ${args.join(" ")}: exit ${exitCode} (${pressure})\n${stdout}\n${stderr}`);
  }

  /** Runs with `-o json` and parses the one document. */
  async ask<T>(shape: z.ZodType<T>, ...args: readonly string[]): Promise<T> {
    return shape.parse(JSON.parse(await this.run(...args, "-o", "json")));
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.run("kubectl", "--", ...args);
  }

  talosctl(...args: readonly string[]): Promise<string> {
    return this.run("talosctl", "--", ...args);
  }

  keep(output: string): void {
    this.#outputs.push(output);
  }

  /** What is on the host of these labs; by default of its own, and of those that it started for a proof or rehearsal. */
  findLeftovers(labs: { name: string } | { prefix: string } = { prefix: this.name }) {
    const states = this.#states;
    return "name" in labs
      ? findLabLeftovers({ lab: labs.name, states })
      : findLeftoversByPrefix(labs.prefix, states);
  }

  /** @throws Error if anything of the lab is left; the folder stays then, because machines may still stand on it */
  async remove(): Promise<void> {
    await this.try("down", "--yes", "--delete-volumes");
    await this.try("lab", "down", "--yes", "--delete-volumes");
    const left = await this.findLeftovers({ name: this.name });
    if (left.length > 0) throw new Error(`left behind in ${this.folder}: ${JSON.stringify(left)}`);
    await rm(this.folder, { recursive: true, force: true });
  }
}

/** For how much of the last minute some process waited for what: a starved castle fails like a broken one. */
async function describePressure(): Promise<string> {
  const shares = ["cpu", "io", "memory"].map(async (resource) => {
    const text = await readFile(`/proc/pressure/${resource}`, "utf8").catch(() => "");
    return `${resource} ${/avg60=(\S+)/.exec(text)?.[1] ?? "?"} %`;
  });
  return `pressure: ${(await Promise.all(shares)).join(", ")}`;
}

/** Deletes the lab of this name with its disks, if there is one. */
export async function removeLab(lab: string): Promise<void> {
  const states = await readOwner(labFolders("", lab));
  if (states !== undefined) await closeLab({ folders: labFolders(states, lab), keepDisks: false });
}

export const statusShape = z.object({
  apiVersion: z.literal("castle.dev/v1alpha1"),
  kind: z.literal("CastleStatus"),
  healthy: z.boolean(),
  nodes: z.array(
    z.object({
      name: z.string(),
      role: z.enum(["controlplane", "worker"]),
      address: z.string(),
      machine: z.string(),
      talos: z.string(),
      kubernetes: z.string(),
    }),
  ),
  etcd: z.object({ voters: z.array(z.string()), leader: z.string().optional() }),
  vip: z.object({ address: z.string(), holder: z.string().optional() }),
});
export type Status = z.infer<typeof statusShape>;

export const createdShape = z.object({
  apiVersion: z.literal("castle.dev/v1alpha1"),
  kind: z.literal("CastleRaised"),
  castle: z.string(),
  vip: z.string(),
  nodes: z.array(z.string()),
});
