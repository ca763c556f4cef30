import type { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { listPhysical } from "../../spec/metal.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { interruptible } from "../../support/interruptible.ts";
import { machineState } from "../../clients/talos/stage.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { openNodeClients } from "../../cluster/infrastructure/cluster-access.ts";
import { withDirectApi } from "../../cluster/infrastructure/direct-api.ts";
import { askProviders } from "../../cluster/infrastructure/providers.ts";
import type { CredentialCheck } from "./documents.ts";

type TestResult = Omit<CredentialCheck, "name" | "consequence">;

/** Proxmox takes 3 s to reject a token. */
const TEST_TIMEOUT_MS = 10_000;
const OK: TestResult = { status: "ok" };

/**
 * Tries each credential that `castle stop` uses. Changes nothing.
 * @param timeout milliseconds
 */
export async function checkStopCredentials(
  run: CastleRun,
  storeFailure: CastleError | undefined,
  timeout = Infinity,
): Promise<CredentialCheck[]> {
  const { castle } = run;
  const signal = abortAfter(run.signal, Math.round(Math.min(timeout, TEST_TIMEOUT_MS)));
  const test = (request: Promise<unknown>) =>
    interruptible(signal, request).then(
      () => OK,
      (error: unknown): TestResult => {
        if (run.signal.aborted) throw error;
        if (isFailure(error)) return classifyFailure(error, castle.name);
        return { status: "unknown", reason: signal.aborted ? "no response in time" : "the test failed" };
      },
    );
  const askNode = async (node: CastleNode) => {
    const clients = await openNodeClients(run);
    await machineState(await clients.trusted(node), { signal }).finally(() => clients.close());
  };
  const [token, kubeconfig, nodes] = await Promise.all([
    test(askProviders({ ...run, signal }, ({ power }, own) => power?.assertAccess(own))),
    test(withDirectApi(run, controlPlanes(castle), (api) => list(api, Nodes, { signal }))),
    Promise.all(castle.nodes.map(async (node) => ({ node, result: await test(askNode(node)) }))),
  ]);
  const failed = nodes.filter(({ result }) => result !== OK);
  const talosconfig = (failed.find(({ result }) => result.status === "refused") ?? failed[0])?.result ?? OK;
  const physical = listPhysical(castle);
  const withoutTalos = failed.map(({ node }) => node);
  const stranded = withoutTalos.filter((node) => token !== OK || physical.includes(node));
  const store: TestResult =
    storeFailure === undefined
      ? OK
      : { status: "unavailable", reason: storeFailure.message, hint: storeFailure.hint };
  return [
    toCheck("secret-store", store, "uses the talosconfig and kubeconfig of the last login, if there are any"),
    toCheck(
      "proxmox-token",
      token,
      "can only ask Talos to shut down. It cannot cut the power, and high availability may start a VM again",
    ),
    toCheck("talosconfig", talosconfig, describeWithoutTalos(withoutTalos, stranded)),
    toCheck("kubeconfig", kubeconfig, "cannot stop the applications first. They stop with their nodes"),
  ].filter(({ name }) => name !== "proxmox-token" || physical.length < castle.nodes.length);
}

function toCheck(name: CredentialCheck["name"], result: TestResult, consequence: string): CredentialCheck {
  return { name, ...result, ...(result !== OK && { consequence: `Without it, castle stop ${consequence}` }) };
}

function formatNames(nodes: readonly CastleNode[]): string {
  return nodes.map(({ name }) => name).join(", ");
}

/** @param stranded those of the nodes that no hypervisor can shut down */
function describeWithoutTalos(nodes: readonly CastleNode[], stranded: readonly CastleNode[]): string {
  const others = nodes.filter((node) => !stranded.includes(node));
  const fallback = `shuts down ${formatNames(others)} through Proxmox. A VM with the guest agent then drains first, which can outlast the deadline`;
  if (stranded.length === 0) return fallback;
  return `cannot shut down ${formatNames(stranded)}${others.length === 0 ? "" : `, and ${fallback}`}`;
}

const STATUSES: Partial<Record<CastleError["code"], TestResult["status"]>> = {
  "infra/token-rejected": "refused",
  "infra/permission-denied": "refused",
  "infra/token-missing": "unavailable",
  "talos/refused": "refused",
  "talos/malformed": "unavailable",
  "kubernetes/refused": "refused",
  "kubernetes/kubeconfig": "unavailable",
};

function classifyFailure({ code, message, hint, details }: CastleError, castle: string): TestResult {
  const update = `pull the current ${castle}.secrets.age, or run castle secrets recover`;
  if (code === "lifecycle/not-raised")
    return { status: "unavailable", reason: "castle found no readable copy" };
  if (details["hasOtherAuthority"] === true)
    return {
      status: "refused",
      reason: "the Kubernetes API has a certificate from another CA",
      hint: update,
    };
  const isOutdated = code.endsWith("/refused") && details["isExpired"] !== true;
  return { status: STATUSES[code] ?? "unknown", reason: message, hint: isOutdated ? update : hint };
}

export const CREDENTIAL_TITLES = {
  "secret-store": "The secret store",
  "proxmox-token": "The Proxmox token",
  talosconfig: "The talosconfig",
  kubeconfig: "The kubeconfig",
} as const;

export interface CredentialWarning {
  readonly message: string;
  readonly hint: string | undefined;
}

export function toCredentialWarning({
  name,
  status,
  reason,
  consequence,
  hint,
}: CredentialCheck): CredentialWarning {
  const finding = status === "unknown" ? "could not be tested" : `is ${status}`;
  return { message: `${CREDENTIAL_TITLES[name]} ${finding}: ${reason}. ${consequence}`, hint };
}
