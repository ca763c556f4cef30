import type { Report } from "../../../../support/journal/step.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { readOwnMachine } from "../machine-changes.ts";
import { joinTags, ownershipTag } from "../ownership.ts";
import type { Guest, ProxmoxQuery } from "../proxmox-client.ts";
import { isRefusal } from "../proxmox-failure.ts";
import { JOINING_TAG } from "./layout.ts";
import {
  type Fields,
  formatMembership,
  KINDS,
  type Membership,
  nameRule,
  readMemberships,
  readRows,
  splitList,
} from "./memberships.ts";
import { explainRefusal, readJoinAccess } from "./refusals.ts";
import type { Inheritance, Predecessor } from "./records.ts";
import { omitFields } from "../../../../spec/config-tree.ts";

type JoinRun = ProxmoxQuery & Inheritance & { readonly report: Report };

/**
 * Gives new machines the memberships of their predecessors. What Proxmox refuses becomes a warning.
 * @param stage `created`: before their first start, which must not be without a firewall; `started`: the rest, because the
 *   HA manager starts a machine, and a job locks it
 */
export async function joinNewMachines(run: JoinRun, stage: "created" | "started"): Promise<void> {
  const { castle, connection, client, signal, predecessors, report } = run;
  if (!run.hasNewMachines) return;
  const guests = (await client.machines(signal)).filter(
    ({ tags }) => tags.includes(JOINING_TAG) && tags.includes(ownershipTag(castle.name)),
  );
  const heirs = [];
  for (const node of castle.nodes) {
    const [old, guest] = [predecessors.get(node.name), guests.find(({ vmid }) => vmid === node.vmid)];
    if (guest === undefined) continue;
    if (old !== undefined)
      heirs.push({ node, old, guest, missing: await listMissing(run, node, guest, old) });
    else if (stage === "started") {
      report({
        type: "warning",
        message: `${node.name} may lack its pool, firewall, and jobs in Proxmox: this copy of the secret store has no record of them`,
        hint: `pull the secret store of the interrupted run, and run castle up; or set them yourself, and remove the tag ${JOINING_TAG} from VM ${node.vmid}`,
      });
    }
  }
  if (heirs.length === 0) return;
  const access = await readJoinAccess(run, connection.pool);
  const first = KINDS.indexOf("backup");
  // Kind by kind, because an HA rule about several machines needs all of them under high availability.
  for (const kind of stage === "created" ? KINDS.slice(0, first) : KINDS.slice(first)) {
    for (const { node, old, guest, missing } of heirs) {
      for (const membership of missing.filter((one) => one.kind === kind)) {
        const reason =
          explainRefusal(access, node, old, membership) ?? (await tryJoin(run, guest, membership));
        if (reason === undefined) continue;
        const message = `${node.name} (VM ${guest.vmid}) did not inherit ${formatMembership(membership)}: ${reason}`;
        report({ type: "warning", message, hint: "if the machine needs it, add it in Proxmox" });
      }
    }
  }
  for (const { node } of stage === "started" ? heirs : []) {
    const machine = await readOwnMachine(client, { ...run, node }, signal);
    const form = { tags: joinTags(machine.tags.filter((tag) => tag !== JOINING_TAG)) };
    await client.changeMachine(machine, { action: "config", form }, signal).catch((error: unknown) => {
      // A job or the HA manager may have locked it already.
      if (!isRefusal(error)) throw error;
      report({
        type: "warning",
        message: `${node.name} keeps the tag ${JOINING_TAG}: ${error.message}`,
        hint: "run castle up again later",
      });
    });
  }
}

async function listMissing(
  run: JoinRun,
  node: CastleNode,
  guest: Guest,
  old: Predecessor,
): Promise<readonly Membership[]> {
  const present = (await readMemberships(run, guest)).memberships.map(formatMembership);
  return old.memberships
    .map((membership) => adapt(membership, old, node))
    .filter((membership) => {
      // A rule may occur twice.
      const index = present.indexOf(formatMembership(membership));
      if (index !== -1) present.splice(index, 1);
      return index === -1;
    });
}

/** Replaces the old machine's address and host where they stand for the machine itself. */
function adapt(membership: Membership, old: Predecessor, node: CastleNode): Membership {
  const { kind, name, fields } = membership;
  if (kind === "replication" && name === node.host)
    return { kind, name: old.host, fields: { ...fields, target: old.host } };
  if (old.address === node.address) return membership;
  const isOld = (text = "") => text.replace(/\/32$/, "") === old.address;
  const aliases = new Set(
    old.memberships.filter((one) => one.kind === "alias" && isOld(one.fields["cidr"])).map((one) => one.name),
  );
  const move = (list: string) =>
    list.replaceAll(/[^,]+/g, (one) =>
      isOld(one) || aliases.has(one.replace(/^guest\//, "")) ? node.address : one,
    );
  const key = fields["type"] === "out" ? "source" : "dest";
  if (kind === "rule" && fields[key] !== undefined) return nameRule({ ...fields, [key]: move(fields[key]) });
  if (kind !== "ipset-entry" || !name.startsWith("ipfilter-")) return membership;
  const cidr = move(fields["cidr"] ?? "");
  return { kind, name: `${fields["name"]} ${cidr}`, fields: { ...fields, cidr } };
}

type Request = readonly [method: "POST" | "PUT", path: string, form: Fields];

/** @returns why it failed */
async function tryJoin(run: JoinRun, guest: Guest, membership: Membership): Promise<string | undefined> {
  try {
    const request = await planRequest(run, guest, membership);
    if (request === undefined) return "it no longer exists";
    const [method, path, fields] = request;
    const form = Object.entries(fields).flatMap(([key, value]) =>
      (key === "exclude-path" ? value.split("\n") : [value]).map((one): [string, string] => [key, one]),
    );
    await run.client.write(method, path, form, run.signal);
    return undefined;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return error.message;
  }
}

async function planRequest(
  run: JoinRun,
  { host, vmid }: Guest,
  membership: Membership,
): Promise<Request | undefined> {
  const { kind, name, fields } = membership;
  const firewall = `nodes/${host}/qemu/${vmid}/firewall`;
  switch (kind) {
    case "pool":
      return ["PUT", "pools", { poolid: name, vms: String(vmid) }];
    case "permission": {
      const { type, ugid = "", roleid = "", propagate = "1" } = fields;
      return ["PUT", "access/acl", { path: `/vms/${vmid}`, roles: roleid, [`${type}s`]: ugid, propagate }];
    }
    case "alias":
      return ["POST", `${firewall}/aliases`, fields];
    case "ipset":
      return ["POST", `${firewall}/ipset`, fields];
    case "ipset-entry":
      return ["POST", `${firewall}/ipset/${fields["name"]}`, omitFields(fields, "name")];
    case "rule":
      return ["POST", `${firewall}/rules`, fields];
    case "firewall":
      return ["PUT", `${firewall}/options`, fields];
    case "backup":
    case "exclusion":
      return planBackup(run, vmid, membership);
    case "replication":
      return [
        "POST",
        "cluster/replication",
        {
          ...omitFields(fields, "guest", "jobnum", "source"),
          id: (fields["id"] ?? "").replace(/^\d+/, String(vmid)),
        },
      ];
    case "ha":
      return ["POST", "cluster/ha/resources", { ...fields, sid: `vm:${vmid}` }];
    case "ha-rule":
      return planRule(run, `vm:${vmid}`, membership);
    default:
      return kind satisfies never;
  }
}

async function planBackup(
  run: JoinRun,
  vmid: number,
  { kind, name, fields }: Membership,
): Promise<Request | undefined> {
  const job = (await readRows(run, "cluster/backup")).find(({ id }) => id === name);
  const path = `cluster/backup/${name}`;
  // Either request would also change how a job selects its guests, if its owner has chosen another way since.
  if (kind === "exclusion")
    return job?.["all"] === "1"
      ? ["PUT", path, { all: "1", exclude: extendList(job["exclude"], vmid) }]
      : undefined;
  if (job !== undefined)
    return "vmid" in job ? ["PUT", path, { vmid: extendList(job["vmid"], vmid) }] : undefined;
  return hasOnlyNodes(run, fields["vmid"])
    ? ["POST", "cluster/backup", { ...omitFields(fields, "type"), vmid: String(vmid) }]
    : undefined;
}

async function planRule(
  run: JoinRun,
  sid: string,
  { name, fields }: Membership,
): Promise<Request | undefined> {
  const rule = (await readRows(run, "cluster/ha/rules")).find((one) => one["rule"] === name);
  if (rule !== undefined)
    return [
      "PUT",
      `cluster/ha/rules/${name}`,
      { type: rule["type"] ?? "", resources: extendList(rule["resources"], sid) },
    ];
  if (!hasOnlyNodes(run, fields["resources"])) return undefined;
  const managed = new Set((await readRows(run, "cluster/ha/resources")).map((resource) => resource["sid"]));
  const others = splitList(fields["resources"]).filter((one) => managed.has(one));
  return ["POST", "cluster/ha/rules", { ...fields, resources: extendList(others.join(), sid) }];
}

/** Proxmox deletes a job or a rule with its last guest. If one with other guests is gone, its owner has deleted it. */
function hasOnlyNodes({ castle }: JoinRun, list: string | undefined): boolean {
  return splitList(list).every((one) =>
    castle.nodes.some(({ vmid }) => String(vmid) === one.replace("vm:", "")),
  );
}

function extendList(list: string | undefined, member: string | number): string {
  return [...new Set([...splitList(list), String(member)])].join();
}
