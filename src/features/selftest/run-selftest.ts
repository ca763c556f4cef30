import { rm } from "node:fs/promises";
import { join } from "node:path";
import { createAgreement } from "../../cluster/change/agreement.ts";
import { withLocalLock } from "../../cluster/change/lock/local-lock.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import { readBareSpec } from "../../cluster/config/spec-file.ts";
import { affectNodes, type Effect } from "../../cluster/infrastructure/effects.ts";
import { castleHome } from "../../cluster/infrastructure/home.ts";
import { known } from "../../spec/known.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { asSubsteps, runStep, type StepEvent } from "../../support/journal/step.ts";
import { readFailure, recordFailure, summarizeSteps } from "../report/failure-record.ts";
import type { ReportStep } from "../../formats/home/failure-record.ts";
import { approveReportFile, writeReport } from "../report/write-report.ts";
import { restrictAdvice } from "./restrict-advice.ts";
import { listSteps, planUpgrade, type TestStep } from "./steps.ts";
import { type RunCommand, TestCluster } from "./test-cluster.ts";
import { formatTestSpec } from "./test-spec.ts";

interface SelfTestRequest {
  readonly file: string;
  readonly address?: string;
  readonly report?: string;
  readonly yes: boolean;
  readonly dryRun: boolean;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** The results of the steps so far, and the first failure. */
class Results {
  readonly steps: ReportStep[] = [];
  error: CastleError | undefined;

  /** After a failure, only a step that `isFinal` runs. */
  async run(cluster: TestCluster, { name, skipped, run }: TestStep, isFinal = false): Promise<void> {
    const { report, signal } = cluster.context;
    const id = `selftest-${this.steps.length}`;
    const note = skipped ?? (this.error === undefined || isFinal ? undefined : "an earlier step failed");
    if (note !== undefined) {
      if (this.error === undefined) report({ type: "skipped", id, title: name, reason: note });
      return void this.steps.push({ name, result: "skipped", seconds: 0, note });
    }
    const start = performance.now();
    const add = (result: ReportStep["result"], text: string | undefined) =>
      void this.steps.push({
        name,
        result,
        seconds: Math.round(performance.now() - start) / 1000,
        note: text,
      });
    const events: StepEvent[] = [];
    const record = (event: StepEvent) => {
      events.push(event);
      report(event);
    };
    const own = cluster.with({ report: asSubsteps(id, record) });
    try {
      const work = async () => formatNote(await run(own), events);
      add("passed", (await runStep(report, { id, title: name }, work)).detail);
    } catch (cause) {
      const code = signal.aborted ? "command/interrupted" : "command/unexpected";
      const error = restrictAdvice(
        cause instanceof CastleError ? cause : new CastleError(code, { message: String(cause), cause }),
      );
      this.error ??= error;
      add("failed", error.message);
    }
  }
}

/** Adds what the commands have left incomplete: `castle start` succeeds even if health checks do not pass. */
function formatNote(result: string | void, events: readonly StepEvent[]): { readonly detail?: string } {
  const incomplete = summarizeSteps(events)
    .filter((step) => step.result === "failed")
    .map(({ name, note }) => `incomplete: ${name}${note === undefined ? "" : ` (${note})`}`);
  const detail = [result ?? [], ...new Set(incomplete)].flat().join("; ");
  return detail === "" ? {} : { detail };
}

export interface SelfTestResult {
  readonly castle: string;
  readonly steps: readonly ReportStep[];
  readonly error: CastleError | undefined;
  readonly report: string | undefined;
}

/** `castle selftest`. Of the real cluster, it reads only castle.yaml. @throws CastleError before it has changed anything */
export async function runSelfTest(
  host: HostContext,
  request: SelfTestRequest,
  runCommand: RunCommand,
): Promise<SelfTestResult> {
  const real = await readBareSpec(host, request.file);
  const file = request.report === undefined ? undefined : await approveReportFile(host, request.report);
  const folder = join((await castleHome(real.folder, real.castle.name)).folder, "selftest");
  const describe = (talos: string) =>
    TestCluster.describe(host, folder, formatTestSpec(real, request.address, talos));
  const upgrade = await planUpgrade(host, (await describe(real.castle.talos.version)).castle);
  const cluster = new TestCluster(await describe(upgrade.from), runCommand);
  const tools = request.installTools ? ["--install-tools"] : [];
  const timeout = request.timeout === undefined ? [] : ["--timeout", String(request.timeout / 1000)];
  const steps = listSteps(upgrade, { tools, timeout });
  const results = new Results();
  const check = { name: "Check the hypervisor", run: (own: TestCluster) => own.check(tools) };
  const cleanUp = {
    name: "Remove it, and check that nothing is left",
    run: (own: TestCluster) => own.remove(),
  };
  const removeFolder = () => rm(folder, { recursive: true, force: true });
  const startAfresh = () => removeFolder().then(() => cluster.writeSpec());
  let report: string | undefined;
  const saveReport = async () => {
    if (file === undefined || host.signal.aborted) return;
    const { error, steps: done } = results;
    if (error !== undefined && (await readFailure(cluster.context)) === undefined)
      await recordFailure(cluster.context, "castle.yaml", { error, events: [], requests: [] });
    await writeReport(cluster.context, file, done);
    report = file.path;
  };

  await withLocalLock(`${folder}.lock`, "selftest", async () => {
    let isFolderNeeded = await exists(folder);
    try {
      await cluster.writeSpec();
      // The check explains a hypervisor that does not respond, and fails as long as the list is unknown.
      const left = await cluster.listResources().catch(() => undefined);
      if (left !== undefined) isFolderNeeded = left.length > 0;
      if (!isFolderNeeded) await startAfresh();
      // What an earlier run has left may have the address and the memory, so the check has to wait.
      const hasLeft = left !== undefined && left.length > 0;
      if (!hasLeft) await results.run(cluster, check);
      if (results.error !== undefined) await saveReport();
      await askForPlan(cluster, { ...request, steps, left: left ?? [], refusal: results.error });
      if (request.dryRun) return;
      isFolderNeeded = true;
      const run = (own: TestCluster) => own.remove().then(startAfresh);
      for (const step of [
        ...(hasLeft ? [{ name: "Remove an earlier test cluster", run }, check] : []),
        ...steps,
      ])
        await results.run(cluster, step);
      // The report of a failure reads the machine's console. A further Ctrl-C still ends castle at once.
      const hasFailed = results.error !== undefined;
      try {
        if (hasFailed) await saveReport();
      } finally {
        await results.run(cluster.with({ signal: new AbortController().signal }), cleanUp, true);
      }
      isFolderNeeded = results.steps.at(-1)?.result !== "passed";
      if (!hasFailed) await saveReport();
      if (!isFolderNeeded) host.signal.throwIfAborted();
    } finally {
      if (!isFolderNeeded) await removeFolder();
    }
  });
  return {
    castle: cluster.context.castle.name,
    steps: results.steps,
    error: results.error,
    report,
  };
}

interface Question extends Pick<SelfTestRequest, "yes" | "dryRun"> {
  readonly steps: readonly TestStep[];
  readonly left: readonly string[];
  readonly refusal: CastleError | undefined;
}

/** @throws CastleError the refusal; lifecycle/needs-yes */
async function askForPlan({ context }: TestCluster, { yes, dryRun, steps, left, refusal }: Question) {
  const { name, nodes, hypervisor } = context.castle;
  const { name: node, vmid, host, address, memory, disk, storage } = known(nodes[0]);
  const effects: readonly Effect[] = [
    ...(["create-machine", "restart", "delete-machine"] as const).flatMap((kind) => affectNodes(kind, nodes)),
    { kind: "delete-data-disk", node, disk: `${node}'s` },
  ];
  const notes = [
    `${node} is VM ${vmid} on ${hypervisor.kind === "lab" ? "a lab of its own" : host}, at ${address}, with ${memory} MiB of memory, and disks of ${disk} and ${storage?.size} GiB.`,
    "It has its own secrets and backups, and gets none of your patches, devices, or further network cards.",
    ...(left.length > 0 ? [`First, castle deletes what an earlier test has left: ${left.join(", ")}.`] : []),
    ...steps.flatMap((step) =>
      step.skipped === undefined ? [] : `"${step.name}" is skipped: ${step.skipped}.`,
    ),
  ];
  const plan = { effects, notes, refusals: refusal === undefined ? [] : [refusal] };
  context.showPlan?.(plan);
  const question = `test castle with the throwaway cluster ${name}, and change no other machine or disk`;
  await createAgreement({ ask: context.ask, report: () => {} }, yes || dryRun)(plan, question);
}
