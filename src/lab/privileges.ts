import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../support/errors/castle-error.ts";
import { CGROUP_ROOT } from "./machine/cgroup.ts";

/** The capabilities without which no machine starts, with their bits in /proc/PID/status. */
const CAPABILITIES = { CAP_NET_ADMIN: 12n, CAP_SYS_ADMIN: 21n, CAP_MKNOD: 27n };
/** The uid_map outside of any user namespace. */
const ALL_USERS = /^\s*0\s+0\s+4294967295\s*$/;

export interface PrivilegeProblem {
  readonly code: "lab/not-root";
  readonly message: string;
  readonly hint: string;
}

/**
 * Why this process cannot run a lab although it is root, as in an ordinary container.
 * @param root the folder that contains proc
 */
export async function findPrivilegeProblem(root = "/"): Promise<PrivilegeProblem | undefined> {
  const read = (name: string) => readFile(join(root, "proc/self", name), "utf8").catch(() => "");
  const [status, users, mounts] = await Promise.all([read("status"), read("uid_map"), read("mounts")]);
  if (!/^Uid:\s+\d+\s+0\s/m.test(status)) return undefined;
  const effective = BigInt(`0x${/^CapEff:\s+(\w+)/m.exec(status)?.[1] ?? "ffffffffff"}`);
  const lacking = Object.entries(CAPABILITIES).flatMap(([name, bit]) =>
    (effective >> bit) & 1n ? [] : name,
  );
  const reasons = [
    ...(lacking.length > 0 ? [`it lacks ${lacking.join(", ")}`] : []),
    ...(users === "" || ALL_USERS.test(users) ? [] : ["it is root only in a user namespace"]),
    ...["/proc/sys", CGROUP_ROOT].flatMap((path) => (isReadOnly(mounts, path) ? `${path} is read-only` : [])),
  ];
  if (reasons.length === 0) return undefined;
  return {
    code: "lab/not-root" as const,
    message: `This process is root, but without the privileges that a lab needs: ${reasons.join("; ")}`,
    hint: "run the lab on a host or in a virtual machine, instead of an unprivileged container; or use Proxmox: castle init --proxmox",
  };
}

/** @throws CastleError lab/not-root */
export async function assertPrivileged(root = "/"): Promise<void> {
  const problem = await findPrivilegeProblem(root);
  if (problem !== undefined) throw new CastleError(problem.code, problem);
}

/** With cgroup v1, systemd makes the folder of the hierarchies read-only, so only the hierarchies count. */
function isReadOnly(mounts: string, path: string): boolean {
  const [, , , options = ""] =
    mounts
      .split("\n")
      .map((line) => line.split(" "))
      .findLast(([, point, type]) => (point === path && type !== "tmpfs") || point === `${path}/memory`) ??
    [];
  return options.split(",").includes("ro");
}
