import { Agent, fetch, type Response } from "undici";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { Castle } from "../../../spec/castle.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { parseJson } from "../../../support/json.ts";
import { poll } from "../../../support/poll.ts";
import type { Secret } from "../../../support/secret.ts";
import type { Machine } from "../provider.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { createConnector } from "./failover.ts";
import { readKnownHosts } from "./known-hosts.ts";
import { parseTags } from "./ownership.ts";
import {
  connectionFailure,
  isConnectionLost,
  isSuccess,
  quoteTaskLog,
  responseFailure,
  unexpectedResponse,
} from "./proxmox-failure.ts";
import {
  GuestsResponse,
  type InterfaceResponse,
  InterfacesResponse,
  MachineConfigResponse,
  MachineOptionsResponse,
  MachineStatusResponse,
  NodesResponse,
  type Permissions,
  PermissionsResponse,
  PoolsResponse,
  type StorageResponse,
  StoragesResponse,
  TaskLogResponse,
  TaskResponse,
  VersionResponse,
  VolumesResponse,
} from "./proxmox-responses.ts";

/** Milliseconds that one call may take. */
const CALL_TIMEOUT_MS = 15_000;
/** Milliseconds that Proxmox may take to grow a disk or to copy it to another storage. */
const DISK_TIMEOUT_MS = 3_600_000;

/** Machines and containers share a list, and their ids. */
export interface Guest extends Machine {
  readonly kind: "machine" | "container";
  /** The guest has an ID, but no name or tags yet. */
  readonly isBeingMade: boolean;
  readonly lock?: string | undefined;
  readonly pool?: string | undefined;
  /** Its state in the HA manager, if it is under high availability. */
  readonly haState?: string | undefined;
}

/** Hosts by name; `offline`: off, or cut off from the others. */
export type Hosts = ReadonlyMap<string, "online" | "offline">;

export type ApiAccess = Pick<ProxmoxConnection, "endpoint" | "token" | "trust" | "pool" | "hostsFile">;

/** A cluster on a Proxmox API, with an open client. */
export interface ProxmoxQuery {
  readonly castle: Castle;
  readonly connection: ProxmoxConnection;
  readonly client: ProxmoxClient;
  readonly signal?: AbortSignal | undefined;
}

/** A machine's configuration, by the Proxmox keys. */
export type MachineOptions = Readonly<Record<string, string>>;

export interface MachineRequest {
  readonly action: "config" | "resize" | "move_disk";
  readonly form: Readonly<Record<string, string>>;
  /** It allocates storage, and is sent with POST, which Proxmox answers with a task. */
  readonly isSlow?: true;
}

type Form = MachineOptions | [string, string][];

interface Change {
  readonly method: "POST" | "PUT" | "DELETE";
  readonly form?: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
  readonly already: RegExp;
}

/** The calls of the Proxmox API that castle makes itself. Terraform creates and deletes machines and images. */
export class ProxmoxClient {
  readonly #connection: ApiAccess;
  readonly #token: Secret;
  readonly #agent: Agent;
  /** Whether another host has responded instead of the endpoint. */
  hasFailedOver = false;

  /** @throws CastleError infra/token-missing */
  constructor(connection: ApiAccess) {
    this.#connection = connection;
    this.#token = connection.token;
    this.#agent = new Agent({
      // Proxmox closes an idle connection after 5 s: a request at that moment would get no response.
      keepAliveMaxTimeout: 2_000,
      connect: createConnector(connection, () => (this.hasFailedOver = true)),
    });
  }

  /** @throws CastleError infra/endpoint-unreachable, infra/token-rejected, infra/certificate-untrusted (all calls) */
  async version(signal?: AbortSignal): Promise<string> {
    return (await this.get("version", VersionResponse, signal)).version;
  }

  /** The members of the Proxmox cluster. A removed host is absent, although its machines are still listed. */
  async hosts(signal?: AbortSignal): Promise<Hosts> {
    const hosts = await this.get("nodes", NodesResponse, signal);
    return new Map(hosts.map(({ node, status }) => [node, status === "offline" ? "offline" : "online"]));
  }

  /** Every machine and container that the token may see; the hosts themselves are not queried. */
  async guests(signal?: AbortSignal): Promise<readonly Guest[]> {
    const rows = await this.get("cluster/resources?type=vm", GuestsResponse, signal);
    return rows.map(({ vmid, node, type, name = "", tags, lock, pool, hastate }) => ({
      vmid,
      host: node,
      name,
      tags: parseTags(tags),
      kind: type === "lxc" ? "container" : "machine",
      isBeingMade: lock === "create",
      lock,
      pool,
      haState: hastate,
    }));
  }

  /** The virtual machines among the guests. */
  async machines(signal?: AbortSignal): Promise<readonly Guest[]> {
    return (await this.guests(signal)).filter(({ kind }) => kind === "machine");
  }

  /** The current status, because the cluster's list can be ten seconds old. Undefined if the machine does not exist. */
  async status(host: string, vmid: number, signal?: AbortSignal): Promise<"running" | "stopped" | undefined> {
    return (await this.load(host, vmid, signal))?.status;
  }

  /** The machine's power state and its CPU and memory usage. */
  load(host: string, vmid: number, signal?: AbortSignal): Promise<MachineStatusResponse | undefined> {
    return this.#find({ host, vmid }, "status/current", MachineStatusResponse, signal);
  }

  /** @param view `next` includes the changes that are pending until the machine's next start */
  options(
    { host, vmid }: Pick<Machine, "host" | "vmid">,
    view: "current" | "next",
    signal?: AbortSignal,
  ): Promise<MachineOptions> {
    const query = view === "current" ? "?current=1" : "";
    return this.get(`nodes/${host}/qemu/${vmid}/config${query}`, MachineOptionsResponse, signal);
  }

  /** Changes a machine's configuration or one of its disks, and waits until that is done. */
  async changeMachine(
    machine: Pick<Machine, "host" | "vmid">,
    { action, form, isSlow }: MachineRequest,
    signal?: AbortSignal,
  ): Promise<void> {
    const method = isSlow === true ? "POST" : "PUT";
    const ended = await this.#runTask(machine, action, { method, form, timeout: DISK_TIMEOUT_MS, signal });
    if (isSuccess(ended)) return;
    throw new CastleError("infra/api-failed", {
      message: `VM ${machine.vmid} on ${machine.host}: ${action} failed: ${ended}`,
      hint: "fix the cause or revert the change to castle.yaml, then run castle up again",
    });
  }

  /** The machine's own configuration, which is newer than the cluster's list; undefined: it does not exist. */
  async machine(host: string, vmid: number, signal?: AbortSignal): Promise<Machine | undefined> {
    const config = await this.#find({ host, vmid }, "config", MachineConfigResponse, signal);
    // It may have been migrated.
    if (config === undefined) return (await this.machines(signal)).find((machine) => machine.vmid === vmid);
    return { vmid, host, name: config.name ?? "", tags: parseTags(config.tags) };
  }

  /** Whether the guest agent is enabled in the machine's configuration. It may still not respond. */
  async hasAgent(host: string, vmid: number, signal?: AbortSignal): Promise<boolean> {
    const config = await this.#find({ host, vmid }, "config", MachineConfigResponse, signal);
    return /^(enabled=)?1(,|$)/.test(config?.agent ?? "");
  }

  /**
   * Turns a machine on or off, and waits for the end of the Proxmox task.
   * @param timeout milliseconds that the task may take
   * @returns its exit status: `OK`, `WARNINGS: n`, or why it failed
   */
  async changePower(
    machine: Pick<Machine, "host" | "vmid">,
    action: "start" | "shutdown" | "stop",
    { timeout, signal }: { readonly timeout: number; readonly signal?: AbortSignal | undefined },
  ): Promise<string> {
    // Proxmox derives the timeout of a start from the machine's memory and devices.
    const form = action === "shutdown" ? { timeout: String(Math.ceil(timeout / 1000)) } : {};
    return await this.#runTask(machine, `status/${action}`, { method: "POST", form, timeout, signal });
  }

  /** Creates or deletes something below `nodes/HOST`, and waits until that is done. */
  async changeHost(host: string, below: string, change: Omit<Change, "already">): Promise<void> {
    const ended = await this.#runTask({ host }, below, { ...change, timeout: DISK_TIMEOUT_MS });
    const message = `${host}: ${change.method} ${below} failed: ${ended}`;
    if (!isSuccess(ended)) throw new CastleError("infra/api-failed", { message });
  }

  async #runTask(
    { host, vmid }: { readonly host: string; readonly vmid?: number },
    action: string,
    { method, form, timeout, signal }: Omit<Change, "already"> & { readonly timeout: number },
  ): Promise<string> {
    const path = `nodes/${host}/${vmid === undefined ? "" : `qemu/${vmid}/`}${action}`;
    const response = await this.#send(path, signal, method, form);
    if (!response.ok) throw await responseFailure(this.#connection, path, response, { method, form });
    const task = this.#parse(path, z.string().nullable(), await response.json());
    if (task?.startsWith("UPID:") !== true) return "OK";
    const look = async () => {
      const base = `nodes/${host}/tasks/${task}`;
      const { status, exitstatus = "no reason given" } = await this.get(
        `${base}/status`,
        TaskResponse,
        signal,
      );
      if (status !== "stopped" || isSuccess(exitstatus)) return status === "stopped" ? exitstatus : undefined;
      const log = await this.get(`${base}/log?limit=1000`, TaskLogResponse, signal).catch(ignoreFailure);
      return quoteTaskLog(exitstatus, log ?? []);
    };
    const late = () =>
      new CastleError("infra/api-failed", {
        message: `${vmid === undefined ? "" : `VM ${vmid} on `}${host}: ${action} did not finish within ${timeout / 1000} s`,
      });
    // The Proxmox timeout comes first.
    return await poll(look, { interval: 100, timeout: timeout + 10_000, signal, onTimeout: late });
  }

  async storages(host: string, signal?: AbortSignal): Promise<readonly StorageResponse[]> {
    return await this.get(`nodes/${host}/storage`, StoragesResponse, signal);
  }

  /** The ids of the importable images in a storage, for example `local:import/talos.raw`. */
  async images(host: string, storage: string, signal?: AbortSignal): Promise<readonly string[]> {
    const path = `nodes/${host}/storage/${encodeURIComponent(storage)}/content?content=import`;
    return (await this.get(path, VolumesResponse, signal)).map((volume) => volume.volid);
  }

  /** The disks in a storage, attached or not. */
  volumes(host: string, storage: string, signal?: AbortSignal): Promise<z.infer<typeof VolumesResponse>> {
    const path = `nodes/${host}/storage/${encodeURIComponent(storage)}/content?content=images`;
    return this.get(path, VolumesResponse, signal);
  }

  bridges(host: string, signal?: AbortSignal): Promise<readonly InterfaceResponse[]> {
    return this.get(`nodes/${host}/network?type=any_bridge`, InterfacesResponse, signal);
  }

  async permissions(signal?: AbortSignal): Promise<Permissions> {
    return await this.get("access/permissions", PermissionsResponse, signal);
  }

  /** Comments of all pools that the token may see, by their ids. */
  async pools(signal?: AbortSignal): Promise<ReadonlyMap<string, string>> {
    const pools = await this.get("pools", PoolsResponse, signal);
    return new Map(pools.map(({ poolid, comment }) => [poolid, comment]));
  }

  /**
   * Creates a pool, or reports that it already exists. Of two concurrent calls, only one succeeds.
   * @returns false: it exists
   */
  async makePool(id: string, comment: string, signal?: AbortSignal): Promise<boolean> {
    const form = { poolid: id, comment };
    return (
      (await this.#change("pools", { method: "POST", form, signal, already: /already exists/i })) === "done"
    );
  }

  /** @returns false: there is no such pool */
  async describePool(id: string, comment: string, signal?: AbortSignal): Promise<boolean> {
    const form = { poolid: id, comment };
    return (
      (await this.#change("pools", { method: "PUT", form, signal, already: /does not exist/i })) === "done"
    );
  }

  /** A pool that does not exist counts as removed. */
  async removePool(id: string, signal?: AbortSignal): Promise<void> {
    const path = `pools?poolid=${encodeURIComponent(id)}`;
    await this.#change(path, { method: "DELETE", signal, already: /does not exist/i });
  }

  /** Closes the sockets, which would otherwise delay the process exit by a few seconds. */
  async close(): Promise<void> {
    await this.#agent.close();
  }

  /** Reads any path of the API. */
  async get<T>(path: string, answer: z.ZodType<T>, signal?: AbortSignal): Promise<T> {
    const response = await this.#send(path, signal);
    if (!response.ok) throw await responseFailure(this.#connection, path, response);
    // Another web server may answer with HTML.
    return this.#parse(path, answer, parseJson(await response.text()));
  }

  /** Writes to a path of the API that starts no task. */
  async write(method: Change["method"], path: string, form?: Form, signal?: AbortSignal): Promise<void> {
    const response = await this.#send(path, signal, method, form);
    if (!response.ok) throw await responseFailure(this.#connection, path, response, { method, form });
  }

  /** Whether no guest has this ID, including those that the token may not see. */
  async isIdFree(vmid: number, signal?: AbortSignal): Promise<boolean> {
    return this.get(`cluster/nextid?vmid=${vmid}`, z.unknown(), signal).then(
      () => true,
      (error: unknown) => {
        if (error instanceof CastleError && error.details["status"] === 400) return false;
        throw error;
      },
    );
  }

  async #find<T>(
    { host, vmid }: Pick<Machine, "host" | "vmid">,
    below: string,
    answer: z.ZodType<T>,
    signal?: AbortSignal,
  ): Promise<T | undefined> {
    const path = `nodes/${host}/qemu/${vmid}/${below}`;
    const response = await this.#send(path, signal);
    if (response.ok) return this.#parse(path, answer, await response.json());
    const missing = response.status === 404 || /does not exist/i.test(response.statusText);
    const failure = await responseFailure(this.#connection, path, response);
    if (missing || /does not exist/i.test(failure.message)) return undefined;
    // A machine that does not exist is in no pool, so a token that is limited to one is refused.
    if (response.status === 403 && (await this.isIdFree(vmid, signal))) return undefined;
    throw failure;
  }

  /** @returns `already` if the error shows that the change was already made */
  async #change(path: string, { method, form, signal, already }: Change): Promise<"done" | "already"> {
    const response = await this.#send(path, signal, method, form);
    if (response.ok) return "done";
    const failure = await responseFailure(this.#connection, path, response, { method, form });
    if (already.test(`${response.statusText} ${failure.message}`)) return "already";
    throw failure;
  }

  async #send(path: string, signal?: AbortSignal, method = "GET", form?: Form): Promise<Response> {
    const send = () =>
      fetch(`${this.#connection.endpoint}/api2/json/${path}`, {
        method,
        dispatcher: this.#agent,
        headers: { authorization: `PVEAPIToken=${this.#token.reveal()}` },
        ...(form === undefined ? {} : { body: new URLSearchParams(form) }),
        signal: abortAfter(signal, CALL_TIMEOUT_MS),
      });
    try {
      return await send().catch(async (error: unknown) => {
        // The host may have gone off since castle connected. Only a read is safe to repeat on another.
        const isRepeatable = method === "GET" && isConnectionLost(error) && signal?.aborted !== true;
        if (isRepeatable && (await readKnownHosts(this.#connection)).length > 0) return send();
        throw error;
      });
    } catch (error) {
      signal?.throwIfAborted();
      throw connectionFailure(this.#connection.endpoint, error, `${method} ${path}`);
    }
  }

  #parse<T>(path: string, answer: z.ZodType<T>, body: unknown): T {
    const parsed = z.object({ data: answer }).safeParse(body);
    if (parsed.success) return parsed.data.data;
    throw unexpectedResponse(this.#connection.endpoint, path, parsed.error);
  }
}

/** Opens a client for the duration of the callback. */
export async function withProxmox<T>(
  access: ApiAccess,
  use: (client: ProxmoxClient) => Promise<T>,
): Promise<T> {
  const client = new ProxmoxClient(access);
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}
