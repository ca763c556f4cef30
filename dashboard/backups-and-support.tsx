import type { ComponentChildren } from "preact";
import { Hint } from "./commands.tsx";
import { Card, Mark } from "./marks.tsx";
import { formatSeconds, secondsSince } from "./time.ts";
import type { DashboardBackups, DashboardSupport } from "../src/features/dashboard/documents.ts";

interface BackupsAndSupportProps {
  readonly backups: DashboardBackups;
  readonly support: readonly DashboardSupport[];
  readonly now: number;
}

export function BackupsAndSupport({ backups, support, now }: BackupsAndSupportProps): ComponentChildren {
  const { schedule } = backups;
  return (
    <Card title="Backups and support">
      <Backups backups={backups} now={now} />
      {schedule !== undefined && (
        <p class="line">
          <Mark mood={schedule.problem === undefined ? "good" : "warning"} /> Backup schedule {schedule.cron}{" "}
          (UTC){schedule.problem !== undefined && `: ${schedule.problem}`}
        </p>
      )}
      {support.map((one) => (
        <Support key={one.product} support={one} />
      ))}
    </Card>
  );
}

function Backups({ backups, now }: Pick<BackupsAndSupportProps, "backups" | "now">) {
  if ("silent" in backups) return <p>Backups: {backups.silent}</p>;
  const { newest, proved, place, late, drill, limits = [] } = backups;
  if (newest === undefined) {
    return (
      <p class="line">
        <Mark mood="bad" /> No backup in {place}. <Hint text="castle backup" />
      </p>
    );
  }
  return (
    <>
      <p class="line">
        <Mark mood={proved && late !== true ? "good" : "warning"} /> The latest backup is{" "}
        {formatSeconds(secondsSince(newest, now))} old;{" "}
        {proved ? "a backup has been verified" : "no backup has been verified"}
      </p>
      {drill !== undefined && (
        <p class="line">
          <Mark mood={drill.passed ? "good" : "bad"} /> {drill.summary}
        </p>
      )}
      {limits.map((limit) => (
        <p key={limit} class="line">
          <Mark mood="warning" /> {limit.replace(/^./, (first) => first.toUpperCase())}
        </p>
      ))}
    </>
  );
}

function Support({ support }: { readonly support: DashboardSupport }) {
  const { product, ends, daysLeft } = support;
  const version = support.version.replace(/^v/, "");
  if (ends === undefined || daysLeft === undefined) {
    return (
      <p class="line">
        <Mark mood="good" /> {product} {version} is the latest release
      </p>
    );
  }
  return (
    <p class="line">
      <Mark mood={daysLeft > 60 ? "good" : daysLeft > 0 ? "warning" : "bad"} /> {product} {version}:{" "}
      {daysLeft > 0 ? `supported for ${daysLeft} more days` : `support ended on ${ends}`}{" "}
      {daysLeft <= 60 && <Hint text="castle upgrade --dry-run" />}
    </p>
  );
}
