import { omitFields } from "../../../../spec/config-tree.ts";
import { findCard, formatParts, parseParts } from "../option-parts.ts";
import type { Guest, ProxmoxQuery } from "../proxmox-client.ts";
import { isRefusal } from "../proxmox-failure.ts";
import { type Fields, readRows, splitList, toJobId } from "./memberships.ts";
import { isOfCard, type Membership } from "../../../../formats/secrets/machine-records.ts";
import type { Obstacle } from "./refusals.ts";

type Request = readonly [method: "POST" | "PUT", path: string, form: Fields];

/** Gives a machine one membership. @returns why that failed */
export async function tryJoin(
  run: ProxmoxQuery,
  guest: Guest,
  membership: Membership,
): Promise<Obstacle | undefined> {
  try {
    const request = await planRequest(run, guest, membership);
    if (request === undefined) return { reason: "it no longer exists", isFinal: true };
    const [method, path, fields] = request;
    const form = Object.entries(fields).flatMap(([key, value]) =>
      (key === "exclude-path" ? value.split("\n") : [value]).map((one): [string, string] => [key, one]),
    );
    await run.client.write(method, path, form, run.signal);
    return undefined;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    // All disks are on shared storage now.
    return { reason: error.message, isFinal: error.message.includes("No replicatable volumes") };
  }
}

async function planRequest(
  run: ProxmoxQuery,
  { host, vmid }: Guest,
  membership: Membership,
): Promise<Request | undefined> {
  const { kind, name, fields } = membership;
  const firewall = `nodes/${host}/qemu/${vmid}/firewall`;
  if (isOfCard(membership)) {
    const options = await run.client.options({ host, vmid }, "next", run.signal);
    const slot = findCard(options, name) ?? name;
    if (options[slot] === undefined) return undefined;
    const card = formatParts(parseParts(options[slot]).set("firewall", "1"));
    return ["PUT", `nodes/${host}/qemu/${vmid}/config`, { [slot]: card }];
  }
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
  run: ProxmoxQuery,
  vmid: number,
  { kind, name, fields }: Membership,
): Promise<Request | undefined> {
  const job = (await readRows(run, "cluster/backup")).find(({ id = "" }) => toJobId(id) === toJobId(name));
  const path = `cluster/backup/${job?.["id"]}`;
  // Either request would also change how a job selects its guests, if its owner has chosen another way since.
  if (kind === "exclusion")
    return job?.["all"] === "1"
      ? ["PUT", path, { all: "1", exclude: extendList(job["exclude"], vmid) }]
      : undefined;
  if (job !== undefined)
    return "vmid" in job ? ["PUT", path, { vmid: extendList(job["vmid"], vmid) }] : undefined;
  return hasOnlyNodes(run, fields["vmid"])
    ? ["POST", "cluster/backup", { ...omitFields(fields, "type"), id: toJobId(name), vmid: String(vmid) }]
    : undefined;
}

async function planRule(
  run: ProxmoxQuery,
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
function hasOnlyNodes({ castle }: ProxmoxQuery, list: string | undefined): boolean {
  return splitList(list).every((one) =>
    castle.nodes.some(({ vmid }) => String(vmid) === one.replace("vm:", "")),
  );
}

function extendList(list: string | undefined, member: string | number): string {
  return [...new Set([...splitList(list), String(member)])].join();
}
