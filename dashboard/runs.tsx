import type { ComponentChildren } from "preact";
import { Hint } from "./commands.tsx";
import { Card, Mark, type Mood } from "./marks.tsx";
import { formatSeconds, secondsSince } from "./time.ts";
import type { DashboardRun, DashboardStep } from "../src/features/dashboard/documents.ts";

const MOODS: Readonly<Record<DashboardStep["state"], Mood>> = {
  running: "working",
  done: "good",
  skipped: "good",
  failed: "bad",
};

/** How long the result of a run is shown. */
const RECEIPT_MS = 10 * 60_000;

interface RunProps {
  readonly run: DashboardRun;
  readonly now: number;
}

/** Shows the active run, or else the last one if it was unsuccessful or finished recently. */
export function PresentRun({
  runs,
  now,
}: {
  readonly runs: readonly DashboardRun[];
  readonly now: number;
}): ComponentChildren {
  const run = runs.find(({ state }) => state === "running") ?? runs[0];
  if (run === undefined) return null;
  const { verb, state, ended } = run;
  const isRecent = ended !== undefined && now - Date.parse(ended) < RECEIPT_MS;
  if (state === "done") return isRecent ? <Receipt run={run} now={now} /> : null;
  // A publication that fails leaves nothing half done.
  return state === "failed" && !isRecent && verb === "publish" ? null : <Progress run={run} now={now} />;
}

function Progress({ run, now }: RunProps) {
  const { verb, state, started, ended, error, expected, resume, steps } = run;
  const elapsed = secondsSince(started, now);
  const isOver = state !== "running";
  const nodes = [...new Set(steps.flatMap(({ node }) => node ?? []))].toSorted();
  return (
    <Card title={`castle ${verb}`}>
      {state === "running" ? (
        expected !== undefined && <p>{describeRest(expected - elapsed)}</p>
      ) : (
        <>
          <p>
            {state === "failed"
              ? `Failed ${formatSeconds(secondsSince(ended ?? started, now))} ago: ${error ?? "no reason given"}`
              : "The command was interrupted."}
          </p>
          <p>
            {resume === undefined ? (
              "Run the same command again to resume."
            ) : (
              <>
                To resume: <Hint text={resume} />
              </>
            )}
          </p>
        </>
      )}
      <Steps steps={steps.filter(({ node }) => node === undefined)} isOver={isOver} now={now} />
      <div class="lanes">
        {nodes.map((name) => (
          <section key={name}>
            <h3>{name}</h3>
            <Steps steps={steps.filter(({ node }) => node === name)} isOver={isOver} now={now} />
          </section>
        ))}
      </div>
    </Card>
  );
}

interface StepsProps {
  readonly steps: readonly DashboardStep[];
  /** The run has ended. */
  readonly isOver: boolean;
  readonly now: number;
}

function Steps({ steps, isOver, now }: StepsProps) {
  return (
    <ol class="steps">
      {steps.map((step) => (
        <Step key={step.id} step={step} isOver={isOver} now={now} />
      ))}
    </ol>
  );
}

function describeRest(left: number): string {
  return left > 0
    ? `About ${formatSeconds(left)} left, based on the last run`
    : "Taking longer than the last run";
}

function Step({ step, isOver, now }: Omit<StepsProps, "steps"> & { readonly step: DashboardStep }) {
  const { title, state, started, milliseconds, message = "", done, total } = step;
  const isCut = state === "running" && isOver;
  const seconds = milliseconds === undefined ? secondsSince(started, now) : milliseconds / 1_000;
  return (
    <li class={state}>
      <Mark mood={isCut ? "warning" : MOODS[state]} /> {title}{" "}
      <span class="quiet">{isCut ? "not finished" : formatSeconds(seconds)}</span>
      {message !== "" && <div class="quiet">{message}</div>}
      {state === "running" && !isCut && total !== undefined && (
        <progress max={total} value={done ?? 0} aria-label={title} />
      )}
    </li>
  );
}

/** Summarizes a successful run. */
function Receipt({ run, now }: RunProps) {
  const { verb, started, ended = started, expected, steps, warnings = [] } = run;
  const took = (Date.parse(ended) - Date.parse(started)) / 1_000;
  const changes = groupChanges(steps);
  const skipped = steps.filter(({ state }) => state === "skipped").length;
  return (
    <Card title={`castle ${verb}`}>
      <p class="receipt">
        <Mark mood="good" /> Done {formatSeconds(secondsSince(ended, now))} ago, in {formatSeconds(took)}
        {expected !== undefined && describeDifference(took - expected)}: {steps.length - skipped} steps
        {skipped > 0 && `, ${skipped} skipped`}
      </p>
      {warnings.map(({ message, hint }) => (
        <p key={message}>
          <Mark mood="warning" /> {message} {hint !== undefined && <Hint text={hint} />}
        </p>
      ))}
      <dl class="changes">
        {changes.map(({ title, message, nodes }) => (
          <div key={`${title} ${message}`}>
            <dt>{title}</dt>
            <dd>{nodes.length === 0 ? message : `${message}: ${nodes.join(", ")}`}</dd>
          </div>
        ))}
      </dl>
    </Card>
  );
}

interface Change {
  readonly title: string;
  readonly message: string;
  readonly nodes: readonly string[];
}

/** Lists the results of the steps, merging identical results from several nodes. */
function groupChanges(steps: readonly DashboardStep[]): readonly Change[] {
  const changes = new Map<string, Change>();
  for (const { state, title, message = "", node } of steps) {
    if (state !== "done" || message === "") continue;
    const key = `${title} ${message}`;
    const { nodes = [] } = changes.get(key) ?? {};
    changes.set(key, { title, message, nodes: node === undefined ? nodes : [...nodes, node] });
  }
  return [...changes.values()];
}

function describeDifference(seconds: number): string {
  if (Math.abs(seconds) < 1) return ", the same as the last run";
  return `, ${formatSeconds(Math.abs(seconds))} ${seconds > 0 ? "slower" : "faster"} than the last run`;
}
