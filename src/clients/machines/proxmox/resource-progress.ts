import type { Report } from "../../../support/journal/step.ts";
import { IMAGE_TYPE, titleOf } from "../address.ts";
import type { TerraformMessage } from "./terraform-message.ts";

const DOING: Readonly<Record<string, string>> = {
  create: "creating",
  update: "updating",
  delete: "deleting",
  replace: "replacing",
  import: "adopting",
  read: "reading",
};

function describeAction(action: string, address: string): string {
  return action === "create" && address.startsWith(`${IMAGE_TYPE}.`)
    ? "downloading"
    : (DOING[action] ?? action);
}

/**
 * Warnings that need no action. castle uses -target on purpose. An image that is gone, as after `castle lab down`, is
 * planned and downloaded like a new one; the same summary with another detail means that the storage could not be read.
 */
const EXPECTED_WARNINGS =
  /^Resource targeting is in effect|^Applied changes may be incomplete|: file does not exists? in datastore$/;

/** Turns Terraform's messages into steps, one for each resource that is being refreshed, made, changed or deleted. */
export class ResourceProgress {
  readonly #report: Report;
  readonly #since = new Map<string, number>();

  constructor(report: Report) {
    this.#report = report;
  }

  show(message: TerraformMessage): void {
    if (message.type === "planned_change") return;
    if (message.type === "diagnostic") {
      const text = oneLine(message.diagnostic);
      if (message.diagnostic.severity !== "warning" || EXPECTED_WARNINGS.test(text)) return;
      return this.#report({ type: "warning", message: text });
    }
    const { resource, action = "", elapsed_seconds: seconds = 0 } = message.hook;
    const id = stepId(message.type.startsWith("refresh") ? "refresh" : action, resource.addr);
    const [title, doing] = [titleOf(resource.addr), describeAction(action, resource.addr)];
    switch (message.type) {
      case "apply_start":
        return this.#start(id, `${title}: ${doing}`);
      case "refresh_start":
        return this.#start(id, `${title}: refreshing`);
      case "apply_progress":
        return this.#report({ type: "progress", id, message: `still ${doing} after ${seconds} s` });
      case "apply_errored":
        return this.#fail(id, `${title}: ${action} failed`);
      case "apply_complete":
      case "refresh_complete":
        return this.#finish(id);
    }
  }

  /** Fails the steps that Terraform left unfinished when it was interrupted or killed. */
  abandon(reason: string): void {
    for (const id of this.#since.keys()) this.#fail(id, reason);
  }

  #start(id: string, title: string): void {
    this.#since.set(id, performance.now());
    this.#report({ type: "started", id, title });
  }

  #finish(id: string): void {
    this.#report({ type: "finished", id, milliseconds: this.#elapsed(id) });
  }

  #fail(id: string, error: string): void {
    this.#report({ type: "failed", id, milliseconds: this.#elapsed(id), error });
  }

  #elapsed(id: string): number {
    const since = this.#since.get(id) ?? performance.now();
    this.#since.delete(id);
    return Math.round(performance.now() - since);
  }
}

function stepId(action: string, address: string): string {
  const key = address.split(".", 2)[1] ?? address;
  return `infra-${action}-${key}`.replaceAll("_", "-");
}

function oneLine({ summary, detail }: { summary: string; detail: string }): string {
  return detail === "" ? summary : `${summary}: ${detail.replaceAll(/\s+/g, " ")}`;
}
