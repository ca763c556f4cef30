import { expect } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { CastleCommand } from "../../e2e/castle-command.ts";
import { waitForStatus } from "../../e2e/cluster.ts";
import type { SharedCluster } from "../shared-cluster.ts";

export const NAME = "t-nodes";
/** `castle scale` must keep its comment and its style. */
export const SPEC =
  "storage: { size: 1GiB }\nnodes:\n  controlPlanes: { count: 3 } # odd\n  workers:\n    count: 1\n";
/** Starts and ends of steps that `replace` and `scale` have at least. */
export const MIN_STEP_EVENTS = 14;

/** Three control planes and a worker, without the platform. */
export const bare: SharedCluster = {
  name: NAME,
  async create(castle) {
    await castle.spec(SPEC);
    await castle.run("up", "--install-tools");
  },
};

export async function plan(castle: CastleCommand, ...args: readonly string[]) {
  const { exitCode, stdout } = await castle.try(...args, "--dry-run", "-o", "json");
  expect(exitCode).toBe(3);
  return documents.CastleMove.parse(JSON.parse(stdout));
}

/** The cluster's members, once no system remembers a node that is not in the spec. */
export async function countMembers(castle: CastleCommand): Promise<{ voters: number; nodes: number }> {
  const { etcd, nodes } = await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
  const names = nodes.map(({ name }) => name).toSorted();
  const registered = (await castle.kubectl("get", "nodes", "-o", "name")).trim().split("\n");
  expect(registered.map((line) => line.replace("node/", "")).toSorted()).toEqual(names);
  const members = await castle.talosctl("get", "members", "-o", "jsonpath={.metadata.id}");
  expect(members.trim().split("\n").toSorted()).toEqual(names);
  return { voters: etcd.voters.length, nodes: nodes.length };
}
