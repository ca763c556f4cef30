import { expect, it } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import type { Castle } from "../../spec/castle.ts";
import { reportOptionalWorkload } from "./install-platform.ts";

const castle: Castle = {
  ...fortress,
  hypervisor: {
    kind: "proxmox",
    endpoint: "https://pve.lan:8006",
    hosts: ["pve"],
    datastore: "local-lvm",
    imageDatastore: "local",
    bridge: "vmbr0",
    insecure: false,
  },
  gitops: { repository: "https://git.lan/k8s.git", branch: "main", path: "clusters/fortress" },
  monitoring: { prometheus: true, grafana: true },
};

async function warningsOf(container: object): Promise<readonly StepEvent[]> {
  const events: StepEvent[] = [];
  const body = { items: [{ status: { containerStatuses: [{ image: "grafana:12", ...container }] } }] };
  const api = { call: () => Promise.resolve({ status: 200, body, warnings: [] }) };
  const run = { castle, signal: new AbortController().signal };
  await reportOptionalWorkload({ ...run, report: (event) => void events.push(event) }, api);
  return events;
}

it("a failed pull of Grafana's image causes only a warning with the reason", async () => {
  const state = { waiting: { reason: "ErrImagePull", message: "no such host" } };
  expect(await warningsOf({ ready: false, state })).toMatchObject([
    { type: "warning", message: expect.stringContaining("grafana:12: ErrImagePull: no such host") },
  ]);
});

it("a running Grafana causes no warning", async () => {
  expect(await warningsOf({ ready: true, state: { running: {} } })).toEqual([]);
});
