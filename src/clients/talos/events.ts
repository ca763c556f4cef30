import { type WireEvent, calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { message } from "./schema.ts";
import type { MachineState } from "./stage.ts";

/** An event that a node emits while it boots, runs or stops. */
export interface MachineEvent {
  readonly id: string;
  readonly type: "sequence" | "phase" | "task" | "service" | "stage" | "address" | "config-error" | "other";
  /** For example "service etcd running: up". */
  readonly text: string;
}

export interface EventSettings extends CallSettings {
  /** How many past events come first; -1: all that the node still has. None by default. */
  readonly tail?: number;
  /** Resume after the event with this id. */
  readonly after?: string | undefined;
}

/**
 * The node's events as they happen, until `signal` fires or the node goes away.
 * @throws CastleError talos/…
 */
export async function* watchEvents(
  client: TalosClient,
  { tail, after, ...settings }: EventSettings = {},
): AsyncGenerator<MachineEvent, void, undefined> {
  const request = { tailEvents: tail, tailId: after };
  for await (const event of client.stream(calls.events, request, settings)) {
    const data = decode(event);
    if (data !== undefined) yield { id: event.id, ...data };
  }
}

/** TypeScript's view of the messages in an event's data; enums are their names, absent messages null. */
interface EventMessages {
  readonly "machine.SequenceEvent": Action & {
    readonly sequence: string;
    readonly error: { readonly message: string } | null;
  };
  readonly "machine.PhaseEvent": Action & { readonly phase: string };
  readonly "machine.TaskEvent": Action & { readonly task: string };
  readonly "machine.ServiceStateEvent": Action & { readonly service: string; readonly message: string };
  readonly "machine.MachineStatusEvent": {
    readonly stage: string;
    readonly status: { readonly ready: boolean; readonly unmetConditions: readonly UnmetCondition[] } | null;
  };
  readonly "machine.AddressEvent": { readonly addresses: readonly string[] };
  readonly "machine.ConfigLoadErrorEvent": { readonly error: string };
  readonly "machine.ConfigValidationErrorEvent": { readonly error: string };
}

type UnmetCondition = MachineState["unmet"][number];

interface Action {
  readonly action: string;
}

/** Undefined: the empty message with which the node says that the stream is open. */
function decode({ data }: WireEvent): Omit<MachineEvent, "id"> | undefined {
  if (data === null || data.type_url === "") return undefined;
  const name = data.type_url.slice(data.type_url.lastIndexOf("/") + 1);
  const { value } = data;
  switch (name) {
    case "google.protobuf.Empty":
      return undefined;
    case "machine.SequenceEvent": {
      const { sequence, action, error } = read(name, value);
      const failure = error ? `: ${error.message}` : "";
      return { type: "sequence", text: `sequence ${sequence} ${action.toLowerCase()}${failure}` };
    }
    case "machine.PhaseEvent": {
      const { phase, action } = read(name, value);
      return { type: "phase", text: `phase ${phase} ${action.toLowerCase()}` };
    }
    case "machine.TaskEvent": {
      const { task, action } = read(name, value);
      return { type: "task", text: `task ${task} ${action.toLowerCase()}` };
    }
    case "machine.ServiceStateEvent": {
      const { service, action, message } = read(name, value);
      return { type: "service", text: `service ${service} ${action.toLowerCase()}: ${message}` };
    }
    case "machine.MachineStatusEvent": {
      const { stage, status } = read(name, value);
      const waits = status?.unmetConditions.map((unmet) => `${unmet.name} (${unmet.reason})`).join(", ");
      const parts = [stage.toLowerCase(), status?.ready && "ready", waits && `waiting for ${waits}`];
      return { type: "stage", text: parts.filter(Boolean).join(", ") };
    }
    case "machine.AddressEvent":
      return { type: "address", text: `addresses ${read(name, value).addresses.join(", ")}` };
    case "machine.ConfigLoadErrorEvent":
    case "machine.ConfigValidationErrorEvent":
      return { type: "config-error", text: `configuration error: ${read(name, value).error}` };
    default:
      return { type: "other", text: name };
  }
}

function read<Name extends keyof EventMessages>(name: Name, bytes: Buffer): EventMessages[Name] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- as in schema.ts
  return message(name).deserialize(bytes) as EventMessages[Name];
}
