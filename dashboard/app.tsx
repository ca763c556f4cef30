import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Applications } from "./applications.tsx";
import { Hint, SpecFile } from "./commands.tsx";
import { type Seen, useCastle } from "./connection.ts";
import { Findings } from "./findings.tsx";
import { LastDay } from "./last-day.tsx";
import { Card, Mark } from "./marks.tsx";
import { Nodes } from "./nodes.tsx";
import { BackupsAndSupport } from "./backups-and-support.tsx";
import { Claims } from "./claims.tsx";
import { PresentRun } from "./runs.tsx";
import { Site } from "./sites.tsx";
import { formatSeconds, secondsSince, useNow } from "./time.ts";

const MOODS = {
  healthy: "good",
  warning: "warning",
  critical: "bad",
  unknown: "unknown",
  working: "working",
} as const;

function App() {
  // Stored in the URL, so that a reload and a bookmark show the same cluster.
  const [castle, setCastle] = useState(Number(location.hash.slice(1)) || 0);
  const { seen, lostAt } = useCastle(castle);
  const now = useNow();
  useEffect(() => {
    if (seen === undefined) return;
    const isWrong = seen.verdict.state === "warning" || seen.verdict.state === "critical";
    document.title = `${isWrong ? "! " : ""}${seen.castle}`;
  }, [seen]);
  if (seen === undefined)
    return <main class="wait">{lostAt === undefined ? "Loading…" : <Lost at={lostAt} now={now} />}</main>;
  const isUnreachable = seen.nodes.some(({ silentSince }) => silentSince !== undefined);
  const choose = (index: number) => {
    history.replaceState(null, "", `#${index}`);
    setCastle(index);
  };
  return (
    <SpecFile.Provider value={seen.file}>
      <header>
        <h1>{seen.castle}</h1>
        {seen.castles.length > 1 && (
          <nav aria-label="Clusters">
            {seen.castles.map((name, index) => (
              <button key={index} type="button" aria-pressed={index === castle} onClick={() => choose(index)}>
                {name}
              </button>
            ))}
          </nav>
        )}
      </header>
      <main class={lostAt === undefined ? "" : "stale"}>
        {lostAt !== undefined && <Lost at={lostAt} now={now} />}
        <Verdict seen={seen} now={now} />
        <UnreachableSources seen={seen} now={now} />
        <PresentRun runs={seen.runs} now={now} />
        <Nodes nodes={seen.nodes} now={now} />
        <Findings findings={seen.findings} isWorking={seen.verdict.state === "working"} />
        {seen.apps.length > 0 && (
          <div class={isUnreachable ? "cards stale" : "cards"}>
            <Applications apps={seen.apps} />
          </div>
        )}
        <div class={isUnreachable ? "cards stale" : "cards"}>
          {seen.sites.length > 0 && (
            <Card title="Sites">
              <ul class="plain">
                {seen.sites.map((site) => (
                  <Site key={site.name} site={site} castle={castle} />
                ))}
              </ul>
            </Card>
          )}
          {seen.components.length > 0 && (
            <Card title="Platform">
              <ul class="chips">
                {seen.components.map(({ name, ready, applying, message }) => (
                  <li key={name} title={message}>
                    <Mark mood={ready ? "good" : applying ? "working" : "bad"} /> {name}
                  </li>
                ))}
              </ul>
            </Card>
          )}
          <BackupsAndSupport backups={seen.backups} support={seen.support} now={now} />
        </div>
        <Claims claims={seen.claims ?? []} isStale={isUnreachable} now={now} />
        {seen.events.length + seen.charts.length > 0 && (
          <LastDay events={seen.events} charts={seen.charts} now={now} />
        )}
      </main>
    </SpecFile.Provider>
  );
}

function Lost({ at, now }: { readonly at: number; readonly now: number }) {
  return (
    // The timer is outside the alert, so that screen readers do not announce every second.
    <p class="lost">
      <span role="alert">castle dashboard is not responding</span> ({formatSeconds((now - at) / 1_000)}). If
      you restarted it, open the new URL that it printed.
    </p>
  );
}

interface Part {
  readonly seen: Seen;
  readonly now: number;
}

function Verdict({ seen: { verdict }, now }: Part) {
  const { state, text, since, consequence, fix } = verdict;
  return (
    <>
      <div class={`verdict ${MOODS[state]}`}>
        <Mark mood={MOODS[state]} />{" "}
        <p>
          <span role="status">{text}</span>
          {since !== undefined && ` (${formatSeconds(secondsSince(since, now))})`}
          {consequence !== undefined && `; ${consequence}`}
        </p>
      </div>
      {fix !== undefined && (
        <p class="fix">
          Next: <Hint text={fix} />
        </p>
      )}
    </>
  );
}

/** Lists the unavailable sources, grouped by reason. */
function UnreachableSources({ seen: { silent, verdict }, now }: Part) {
  const reasons = new Map<string, typeof silent>();
  for (const one of silent) reasons.set(one.reason, [...(reasons.get(one.reason) ?? []), one]);
  return (
    <>
      {[...reasons].map(([reason, all]) => {
        const [first] = all.toSorted((one, other) => one.since.localeCompare(other.since));
        if (first === undefined) return null;
        return (
          <div key={reason} class="silence">
            <Mark mood="unknown" /> No updates from {all.map(({ source }) => source).join(", ")} for{" "}
            {formatSeconds(secondsSince(first.since, now))}. Showing the last known data.
            {reason !== verdict.text && <pre>{reason}</pre>}
            {first.fix !== undefined && first.fix !== verdict.fix && <Hint text={first.fix} />}
          </div>
        );
      })}
    </>
  );
}

render(<App />, document.body);
