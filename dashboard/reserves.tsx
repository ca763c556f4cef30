import type { DashboardBackups, DashboardSupport } from "../src/dashboard/document.ts";
import { Hint } from "./commands.tsx";
import { Card, Mark } from "./marks.tsx";
import { formatSeconds, secondsSince } from "./time.ts";

interface ReservesProps {
  readonly backups: DashboardBackups;
  readonly support: readonly DashboardSupport[];
  readonly now: number;
}

export function Reserves({ backups, support, now }: ReservesProps) {
  const { schedule } = backups;
  return (
    <Card title="Reserves">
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

function Backups({ backups, now }: Pick<ReservesProps, "backups" | "now">) {
  if ("silent" in backups) return <p>Backups: {backups.silent}</p>;
  const { newest, proved, place, late } = backups;
  if (newest === undefined) {
    return (
      <p class="line">
        <Mark mood="bad" /> No backup in {place}. <Hint text="castle backup" />
      </p>
    );
  }
  return (
    <p class="line">
      <Mark mood={proved && late !== true ? "good" : "warning"} /> Newest backup{" "}
      {formatSeconds(secondsSince(newest, now))} old, {proved ? "and one was proved" : "none was ever proved"}
    </p>
  );
}

function Support({ support }: { readonly support: DashboardSupport }) {
  const { product, ends, daysLeft } = support;
  const version = support.version.replace(/^v/, "");
  if (ends === undefined || daysLeft === undefined) {
    return (
      <p class="line">
        <Mark mood="good" /> {product} {version} is upstream's newest
      </p>
    );
  }
  return (
    <p class="line">
      <Mark mood={daysLeft > 60 ? "good" : daysLeft > 0 ? "warning" : "bad"} /> {product} {version}:{" "}
      {daysLeft > 0 ? `fixes for ${daysLeft} more days` : `no fixes since ${ends}`}{" "}
      {daysLeft <= 60 && <Hint text="castle upgrade --dry-run" />}
    </p>
  );
}
