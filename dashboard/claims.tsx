import type { ComponentChildren } from "preact";
import { describeProtection } from "../src/cluster/volumes/claim-text.ts";
import { Card, Mark, type Mood } from "./marks.tsx";
import type { DashboardClaims } from "../src/features/dashboard/documents.ts";
import type { ClaimState } from "../src/cluster/volumes/documents.ts";

const MOODS: Readonly<Record<ClaimState["protection"], Mood>> = {
  unprotected: "bad",
  selected: "warning",
  unknown: "unknown",
  "backed-up": "good",
  excluded: "info",
};

const rank = ({ protection }: ClaimState) => Object.keys(MOODS).indexOf(protection);

function chooseMood(state: ClaimState): Mood {
  const { protection, reason, finding, overdue, pointInTime, inconsistentDatabase } = state;
  if ((finding ?? inconsistentDatabase) !== undefined) return MOODS.unprotected;
  if (protection !== "backed-up") return MOODS[protection];
  if (reason !== undefined || overdue === true || pointInTime === false) return "warning";
  return pointInTime === true ? MOODS[protection] : MOODS.unknown;
}

interface ClaimsProps {
  readonly claims: DashboardClaims;
  readonly isStale: boolean;
  readonly now: number;
}

/** Those without a backup come first. */
export function Claims({ claims, isStale, now }: ClaimsProps): ComponentChildren {
  if ("length" in claims && claims.length === 0) return null;
  return (
    <div class={isStale ? "cards stale" : "cards"}>
      <Card title="Volumes">
        {"silent" in claims ? (
          <p class="line">
            <Mark mood="unknown" /> The claims cannot be listed: {claims.silent}
          </p>
        ) : (
          <ul class="claims">
            {claims
              .toSorted((one, other) => rank(one) - rank(other))
              .map((state) => (
                <li key={state.claim} class="line">
                  <Mark mood={chooseMood(state)} /> <b>{state.claim}</b>
                  <div class="quiet">{describeProtection(state, new Date(now))}</div>
                </li>
              ))}
          </ul>
        )}
      </Card>
    </div>
  );
}
