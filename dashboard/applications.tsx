import type { ComponentChildren } from "preact";
import { Card, Mark, type Mood } from "./marks.tsx";
import type { DashboardApp } from "../src/features/dashboard/documents.ts";

const MOODS: Readonly<Record<DashboardApp["state"], Mood>> = {
  ready: "good",
  applying: "working",
  removing: "working",
  suspended: "warning",
  "not ready": "bad",
  failed: "bad",
};

/** Those that are not ready come first. */
export function Applications({ apps }: { readonly apps: readonly DashboardApp[] }): ComponentChildren {
  const sorted = apps.toSorted((a, b) => Number(a.state === "ready") - Number(b.state === "ready"));
  return (
    <Card title="Applications">
      <ul class="apps">
        {sorted.map(({ name, objects, version, state, message, addresses, links }) => (
          <li key={JSON.stringify(objects[0])} class="line">
            <Mark mood={MOODS[state]} /> <b>{name}</b> <span class="quiet">{version}</span>
            {addresses.map((address) => (
              <div key={address}>
                {links[address] === undefined ? (
                  address
                ) : (
                  <a href={links[address]} target="_blank" rel="noreferrer">
                    {address.replace(/^https?:\/\/|\/$/g, "")}
                  </a>
                )}
              </div>
            ))}
            {state !== "ready" && (
              <div class="quiet">{message === undefined ? state : `${state}: ${message}`}</div>
            )}
          </li>
        ))}
      </ul>
    </Card>
  );
}
