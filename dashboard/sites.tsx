import type { ComponentChildren } from "preact";
import { Mark, type Mood } from "./marks.tsx";
import type { DashboardSite } from "../src/features/dashboard/documents.ts";

export function Site({
  site,
  castle,
}: {
  readonly site: DashboardSite;
  readonly castle: number;
}): ComponentChildren {
  const { name, host, url, certificate, daysLeft, release, page } = site;
  const isWell = page?.failed === undefined && (certificate === "valid" || certificate === "none");
  const mood: Mood = page === undefined ? "unknown" : isWell ? "good" : "bad";
  const facts = [
    release === undefined ? undefined : `release ${release}`,
    certificate === "none"
      ? undefined
      : `certificate ${certificate}${daysLeft === undefined ? "" : `, ${daysLeft} days left`}`,
    page?.milliseconds === undefined ? undefined : `responds in ${page.milliseconds} ms`,
  ];
  return (
    <li class="site">
      {page?.picture !== undefined && (
        // The URL changes with the picture, so the browser can cache it.
        <img
          src={`picture?${new URLSearchParams({ castle: String(castle), site: name, of: page.picture })}`}
          alt=""
        />
      )}
      <div>
        <Mark mood={mood} /> <b>{page?.title ?? name}</b>{" "}
        <a href={url} target="_blank" rel="noreferrer">
          {host}
        </a>
        <div class="quiet">{page?.failed ?? facts.filter((fact) => fact !== undefined).join(" · ")}</div>
      </div>
    </li>
  );
}
