import { runStep } from "../../journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../castle-run.ts";
import type { MachineStartup } from "../infrastructure/machine-startup.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { type ConfigureContext, configureNode } from "./configure-node.ts";
import { type CastleIdentity, getNodeConfig } from "./identity.ts";
import { JoinQueue } from "./join-queue.ts";
import type { RollResult } from "./rolling-update.ts";

interface Hooks extends Pick<ConfigureContext, "powerOn" | "onFound" | "prepareEmpty"> {
  readonly startup: MachineStartup;
  /** Updates nodes that have a configuration already. */
  readonly roll: (nodes: readonly CastleNode[]) => Promise<RollResult>;
}

interface Configuration {
  /** The control planes match the spec. */
  readonly planes: Promise<unknown>;
  /** All nodes do. Resolves to those that got their first configuration. */
  readonly added: Promise<readonly CastleNode[]>;
}

/**
 * Configures new nodes and updates the others, before anything waits for health. Control planes do not wait for
 * workers: a worker's API responds only after a working control plane has signed its certificate.
 */
export function configureAll(
  run: CastleRun,
  identity: Promise<CastleIdentity>,
  clients: Promise<NodeClients>,
  { startup, roll, ...hooks }: Hooks,
): Configuration {
  // In a lab all of them share the processors, and would try to join etcd at the same time.
  const isStaggered = run.infrastructure.lab !== undefined;
  const queue = clients.then((opened) => new JoinQueue(run, opened, { isStaggered }));
  const configureRole = async (role: CastleNode["role"], before?: Promise<unknown>) => {
    const [made, opened, joinQueue] = await Promise.all([identity, clients, queue]);
    const whenRunning = async (name: string) => {
      await Promise.allSettled([startup.whenRunning(name), before]);
    };
    const context = { run, clients: opened, joinQueue, whenRunning, ...hooks };
    const nodes = run.castle.nodes.filter((node) => node.role === role);
    const outcomes = await Promise.all(
      nodes.map(async (node) => {
        const outcome = await configureNode(context, node, getNodeConfig(made, node));
        startup.markConfigured(node.name);
        return outcome;
      }),
    );
    await before;
    const rolled = await roll(nodes.filter((_, index) => outcomes[index] !== "new"));
    return { ...rolled, added: nodes.filter((_, index) => outcomes[index] === "new") };
  };
  const planes = configureRole("controlplane");
  const both = Promise.all([planes, configureRole("worker", planes)]);
  const report = async () => {
    await Promise.race([clients, both]);
    const step = { id: "configure", title: "Machine configurations applied" };
    const { added } = await runStep(run.report, step, async () => {
      startup.reportProgress();
      const [first, second] = await both;
      const nodes = [...first.added, ...second.added];
      const counts = {
        new: nodes.length,
        changed: first.changed + second.changed,
        deferred: first.deferred + second.deferred,
      };
      const parts = Object.entries(counts).flatMap(([word, count]) =>
        count === 0 ? [] : [`${count} ${word}`],
      );
      return { added: nodes, detail: parts.join(", ") || "no changes", incomplete: counts.deferred > 0 };
    });
    return added;
  };
  return { planes, added: report() };
}
