import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CGROUP_ROOT } from "../../../src/lab/machine/cgroup.ts";
import { machineNames } from "../../../src/lab/machine/names.ts";
import { vmId } from "../../../src/spec/identity.ts";
import type { CastleCommand } from "../castle-command.ts";

const POLL_INTERVAL_MS = 2;
const FIELDS = '{range .items[*]}{.metadata.name} {.metadata.uid} {.status.qosClass}{"\\n"}{end}';
const FREEZER = existsSync(join(CGROUP_ROOT, "freezer"))
  ? { root: join(CGROUP_ROOT, "freezer"), file: "freezer.state", thawed: "THAWED" }
  : { root: CGROUP_ROOT, file: "cgroup.freeze", thawed: "0" };

/** A pod on the worker, whose cgroup the host sees if that node is a container. */
export interface PodCgroup {
  readonly name: string;
  /** The path below each hierarchy's root. */
  readonly cgroup: string;
}

export async function listPodCgroups(
  castle: CastleCommand,
  namespace: string,
  selector: string,
): Promise<PodCgroup[]> {
  const { name: lab, labs } = castle;
  const worker = machineNames({ lab, state: labs.state }, vmId(lab, { role: "worker", index: 0 }));
  const filters = [`--selector=${selector}`, `--field-selector=spec.nodeName=${lab}-worker-1`];
  const lines = await castle.kubectl("-n", namespace, "get", "pods", ...filters, `-o=jsonpath=${FIELDS}`);
  return lines
    .split("\n")
    .filter(Boolean)
    .map((line) => {
      const [name = "", uid = "", qos = ""] = line.split(" ");
      const parent = qos === "Guaranteed" ? "" : qos.toLowerCase();
      return { name, cgroup: join(worker.cgroup, "kubepods", parent, `pod${uid}`) };
    });
}

export function isFrozen({ cgroup }: PodCgroup): boolean {
  return readFileSync(join(FREEZER.root, cgroup, FREEZER.file), "utf8").trim() !== FREEZER.thawed;
}

export function thaw({ cgroup }: PodCgroup): void {
  writeFileSync(join(FREEZER.root, cgroup, FREEZER.file), FREEZER.thawed);
}

/** Calls `onFrozen` every few milliseconds for each pod that is frozen. @returns a function that ends this */
export function watchFreezers(pods: readonly PodCgroup[], onFrozen: (pod: PodCgroup) => void): () => void {
  const timer = setInterval(() => pods.filter(isFrozen).forEach(onFrozen), POLL_INTERVAL_MS);
  return () => clearInterval(timer);
}

/** @returns the first pod that is frozen, or undefined if the work ends before that */
export function waitForFrozenPod(
  pods: readonly PodCgroup[],
  work: Promise<unknown>,
): Promise<PodCgroup | undefined> {
  let stopWatching: () => void;
  const frozen = new Promise<PodCgroup>((resolve) => (stopWatching = watchFreezers(pods, resolve)));
  return Promise.race([frozen, work.then(() => undefined)]).finally(() => stopWatching());
}
