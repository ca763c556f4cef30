import { parameterError } from "../api/api-error.ts";
import { optionalInteger } from "../api/input.ts";
import type { Call, Route } from "../api/route.ts";
import { Page } from "../api/server.ts";
import type { Datacenter } from "../datacenter.ts";
import type { TaskRecord } from "../inventory/record.ts";
import { parseUpid } from "../tasks/upid.ts";

/**
 * Milliseconds that a status call waits for a running task's end. The Terraform provider polls once a second, and most
 * tasks of the lab take a few milliseconds: without the wait four of five seconds of an apply are spent asleep.
 */
const STATUS_TIMEOUT_MS = 2_000;

export function taskRoutes({ tasks, file }: Datacenter): readonly Route[] {
  const find = ({ path }: Call): TaskRecord => {
    const upid = path("upid");
    const parsed = parseUpid(upid);
    if (parsed === undefined) throw parameterError({ upid: "unable to parse worker upid" });
    const task = tasks.find(upid);
    if (task === undefined || parsed.host !== path("host")) throw parameterError({ upid: "no such task" });
    return task;
  };
  return [
    {
      method: "GET",
      path: "nodes/:host/tasks",
      handle: ({ path, input }) => {
        const vmid = input.get("vmid");
        const source = input.get("source") ?? "archive";
        const rows = file.state.tasks
          .filter(
            ({ endTime }) => source === "all" || source === (endTime === undefined ? "active" : "archive"),
          )
          .reverse()
          .sort((one, other) => Number(one.endTime !== undefined) - Number(other.endTime !== undefined))
          .map(describeRow)
          .filter((task) => task.node === path("host") && (vmid === undefined || task.id === vmid));
        return new Page(rows.slice(0, optionalInteger(input, "limit") ?? 50), rows.length);
      },
    },
    {
      method: "GET",
      path: "nodes/:host/tasks/:upid/status",
      handle: async (call) => {
        const task = find(call);
        await tasks.settle(task.upid, STATUS_TIMEOUT_MS);
        return describe(task);
      },
    },
    {
      method: "GET",
      path: "nodes/:host/tasks/:upid/log",
      handle: (call) => {
        const start = optionalInteger(call.input, "start") ?? 0;
        const limit = optionalInteger(call.input, "limit") ?? 50;
        const lines = find(call).log.map((t, index) => ({ n: index + 1, t }));
        return new Page(lines.slice(start, limit === 0 ? undefined : start + limit), lines.length);
      },
    },
    {
      method: "DELETE",
      path: "nodes/:host/tasks/:upid",
      // A no-op: finished tasks cannot be stopped, and running ones last only as long as their machine operation.
      handle: (call) => void find(call),
    },
  ];
}

function describe(task: TaskRecord) {
  const upid = parseUpid(task.upid);
  const [user, tokenid] = (upid?.user ?? "").split("!");
  return {
    upid: task.upid,
    node: upid?.host,
    pid: upid?.pid,
    pstart: upid?.pstart,
    starttime: upid?.startTime,
    type: upid?.type,
    id: upid?.id,
    user,
    tokenid,
    status: task.endTime === undefined ? "running" : "stopped",
    ...(task.endTime === undefined ? {} : { exitstatus: task.exitStatus ?? "unknown" }),
  };
}

/** In a list, `status` is the result, and the user of a running task includes the token. */
function describeRow(task: TaskRecord) {
  const { exitstatus, ...row } = describe(task);
  if (task.endTime !== undefined) return { ...row, status: exitstatus, endtime: task.endTime };
  return { ...row, status: "RUNNING", saved: "0", user: parseUpid(task.upid)?.user, tokenid: undefined };
}
