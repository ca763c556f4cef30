import type { Report } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "./castle-run.ts";
import { PhysicalInstaller } from "./physical/installer.ts";

type NodeState = "made" | "booting" | "configured";

/**
 * Tracks when each node can be expected to respond: its machine may first have to wait for an image that takes an hour
 * to download. Reports in the step `configure` which nodes it waits for, and why.
 */
export class MachineStartup {
  readonly #states = new Map<string, NodeState>();
  readonly #running = new Map<string, Promise<void>>();
  readonly #starts = new Map<string, () => void>();
  readonly #report: Report;
  #installer: PhysicalInstaller | undefined;

  constructor(nodes: readonly CastleNode[], report: Report) {
    for (const { name } of nodes) {
      this.#states.set(name, "made");
      this.#running.set(name, new Promise<void>((resolve) => this.#starts.set(name, resolve)));
    }
    this.#report = report;
  }

  /** One for all phases, so that it knows what the user has agreed to. */
  getInstaller(run: CastleRun): PhysicalInstaller {
    return (this.#installer ??= new PhysicalInstaller(run));
  }

  /** Resolves once the node's machine is running. */
  whenRunning(node: string): Promise<void> {
    return this.#running.get(node) ?? Promise.resolve();
  }

  /** Records that these machines are running. */
  markRunning(nodes: readonly string[]): void {
    for (const node of nodes) {
      if (this.#states.get(node) === "made") this.#states.set(node, "booting");
      this.#starts.get(node)?.();
    }
    this.reportProgress();
  }

  markConfigured(node: string): void {
    this.#states.set(node, "configured");
    this.reportProgress();
  }

  /** Reports what the step `configure` waits for. Its caller starts the step. */
  reportProgress(): void {
    const inState = (state: NodeState) =>
      [...this.#states].flatMap(([name, current]) => (current === state ? [name] : []));
    const [made, booting, configured] = [inState("made"), inState("booting"), inState("configured")];
    const message = [
      ...(booting.length === 0 ? [] : [`waiting for ${booting.join(", ")} to respond`]),
      ...(made.length === 0 ? [] : [`waiting for ${made.join(", ")} to be created`]),
    ].join("; ");
    const done = { done: configured.length, total: this.#states.size };
    this.#report({ type: "progress", id: "configure", message, ...done });
  }
}
