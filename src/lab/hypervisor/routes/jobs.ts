import { randomUUID } from "node:crypto";
import { sha1 } from "../../../support/sha1.ts";
import type { Access } from "../api/access.ts";
import { ApiError, parameterError } from "../api/api-error.ts";
import { requiredText } from "../api/input.ts";
import type { Privilege } from "../api/privilege.ts";
import type { Route } from "../api/route.ts";
import { parseProperties } from "../config/property-string.ts";
import type { Datacenter } from "../datacenter.ts";
import type { Row } from "../inventory/memberships.ts";
import type { VmRecord } from "../inventory/record.ts";
import { addRow, readRow } from "./parameters.ts";

const BACKUP =
  "id all comment compress enabled exclude fleecing mode node notes-template pool prune-backups schedule storage vmid";
const RULE = "rule type resources nodes strict affinity comment disable";

const onRoot = (privilege: Privilege) => (access: Access) => access.assertAllows("/", privilege);

export function jobRoutes({ memberships: kept, fleet, replication, settings }: Datacenter): readonly Route[] {
  const listVisible = (access: Access) =>
    kept.replications.filter(({ guest }) => access.allows(`/vms/${guest}`, "VM.Audit"));
  return [
    {
      method: "GET",
      path: "cluster/replication",
      handle: ({ access }) => listVisible(access),
    },
    {
      method: "GET",
      path: "nodes/:host/replication",
      handle: ({ path, access }) =>
        listVisible(access)
          .filter(({ guest }) =>
            fleet.all().some(({ vmid, host }) => vmid === guest && host === path("host")),
          )
          .map((job) => replication.describe(job)),
    },
    {
      method: "DELETE",
      path: "cluster/replication/:id",
      handle: ({ path, access }) => {
        access.assertAllows(`/vms/${path("id").split("-")[0]}`, "VM.Replicate");
        const job = kept.replications.find(({ id }) => id === path("id"));
        if (job === undefined) throw new ApiError(500, `no such job '${path("id")}'`);
        job["remove_job"] = "full";
      },
    },
    {
      method: "POST",
      path: "cluster/replication",
      handle: ({ input, access }) => {
        const [guest = 0, jobnum = 0] = requiredText(input, "id").split("-").map(Number);
        access.assertAllows(`/vms/${guest}`, "VM.Replicate");
        const [vm, target] = [fleet.all().find(({ vmid }) => vmid === guest), requiredText(input, "target")];
        if (vm === undefined) throw new ApiError(500, `Guest '${guest}' does not exist.`);
        if (!settings.hosts.includes(target)) throw new ApiError(500, `Target '${target}' does not exist.`);
        if (vm.host === target) throw new ApiError(500, "Source and target must not be identical");
        if (replication.listVolumes(vm).length === 0)
          throw new ApiError(500, "No replicatable volumes found");
        addRow(kept.replications, "id", {
          ...readRow(input, "id type target schedule rate comment disable"),
          ...(input.has("rate") && { rate: Number(input.get("rate")) }),
          guest,
          jobnum,
          source: vm.host,
        });
      },
    },
    {
      method: "GET",
      path: "cluster/backup",
      permission: onRoot("Sys.Audit"),
      handle: () => kept.backups.map(describeBackup),
    },
    {
      method: "GET",
      path: "cluster/backup-info/not-backed-up",
      permission: onRoot("Sys.Audit"),
      handle: () =>
        fleet
          .all()
          .filter((vm) => !kept.backups.some((job) => isIncluded(job, vm)))
          .map(({ vmid, options }) => ({ type: "qemu", vmid, name: options["name"] })),
    },
    {
      method: "POST",
      path: "cluster/backup",
      permission: onRoot("Sys.Modify"),
      handle: ({ input, access }) => {
        access.assertAllows(`/storage/${input.get("storage") ?? "local"}`, "Datastore.Allocate");
        const id = input.get("id");
        if (id !== undefined && !/^[a-z][-\w]+$/i.test(id))
          throw parameterError({ id: `invalid format - invalid configuration ID '${id}'\n` });
        addRow(kept.backups, "id", { id: randomUUID(), ...readRow(input, BACKUP) });
      },
    },
    {
      method: "PUT",
      path: "cluster/backup/:id",
      permission: onRoot("Sys.Modify"),
      handle: ({ path, input, access }) => {
        const job = kept.backups.find(({ id }) => id === path("id"));
        if (job === undefined) throw new ApiError(500, "no such vzdump job");
        access.assertAllows(`/storage/${job["storage"] ?? "local"}`, "Datastore.Allocate");
        Object.assign(job, readRow(input, BACKUP));
      },
    },
  ];
}

function describeBackup(job: Row): object {
  const split = (key: string) => Object.fromEntries(parseProperties(String(job[key]), "enabled"));
  return {
    type: "vzdump",
    "next-run": 0,
    ...job,
    enabled: Number(job["enabled"] ?? 1),
    ...("prune-backups" in job && { "prune-backups": split("prune-backups") }),
    ...("fleecing" in job && {
      fleecing: { ...split("fleecing"), enabled: Number(split("fleecing")["enabled"] ?? 0) },
    }),
  };
}

function isIncluded(job: Row, { vmid, host, pool }: VmRecord): boolean {
  const isListed = (key: string) => String(job[key]).split(",").includes(String(vmid));
  if ((job["node"] ?? host) !== host) return false;
  return "pool" in job ? job["pool"] === pool : isListed("vmid") || ("all" in job && !isListed("exclude"));
}

export function highAvailabilityRoutes({
  memberships: kept,
  highAvailability,
  fleet,
}: Datacenter): readonly Route[] {
  const assertValid = (rule: Row) => {
    const resources = String(rule["resources"]).split(",");
    const unmanaged = resources.filter((sid) => !kept.managed.has(Number(sid.slice(3))));
    if (unmanaged.length > 0)
      throw new ApiError(500, `cannot use unmanaged resource(s) ${unmanaged.join(", ")}.`);
    if (rule["type"] === "resource-affinity" && resources.length < 2)
      throw new ApiError(500, `Rule '${rule["rule"]}' is invalid.`);
    return rule;
  };
  return [
    {
      method: "GET",
      path: "cluster/ha/resources",
      permission: onRoot("Sys.Audit"),
      handle: () =>
        [...kept.managed].map((vmid) => ({
          ...kept.resources.get(vmid),
          sid: `vm:${vmid}`,
          type: "vm",
          state: highAvailability.state(vmid) === "started" ? "started" : "stopped",
          digest: sha1([...kept.managed].join()),
        })),
    },
    {
      method: "POST",
      path: "cluster/ha/resources",
      permission: onRoot("Sys.Console"),
      handle: ({ input }) => {
        const vmid = Number(requiredText(input, "sid").replace("vm:", ""));
        if (!fleet.has(vmid)) throw new ApiError(500, `resource 'vm:${vmid}' does not exist in cluster`);
        if (kept.managed.has(vmid)) throw new ApiError(500, `resource ID 'vm:${vmid}' already defined`);
        kept.resources.set(vmid, readRow(input, "sid type state comment failback max_relocate max_restart"));
        kept.managed.add(vmid);
        highAvailability.request(vmid, input.get("state") === "stopped" ? "hastop" : "hastart", 0);
      },
    },
    {
      method: "GET",
      path: "cluster/ha/groups",
      permission: onRoot("Sys.Audit"),
      handle: () => {
        throw new ApiError(500, "cannot index groups: ha groups have been migrated to rules");
      },
    },
    {
      method: "GET",
      path: "cluster/ha/rules",
      permission: onRoot("Sys.Audit"),
      handle: () =>
        kept.rules.map((rule, order) => ({ ...rule, order, digest: sha1(JSON.stringify(kept.rules)) })),
    },
    {
      method: "POST",
      path: "cluster/ha/rules",
      permission: onRoot("Sys.Console"),
      handle: ({ input }) => addRow(kept.rules, "rule", assertValid(readRow(input, RULE))),
    },
    {
      method: "PUT",
      path: "cluster/ha/rules/:rule",
      permission: onRoot("Sys.Console"),
      handle: ({ path, input }) => {
        const found = kept.rules.find(({ rule }) => rule === path("rule"));
        if (found === undefined) throw new ApiError(500, `HA rule '${path("rule")}' does not exist`);
        Object.assign(
          found,
          assertValid({ ...found, ...readRow(input, RULE), type: requiredText(input, "type") }),
        );
      },
    },
  ];
}
