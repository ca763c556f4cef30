import type { ComponentChildren } from "preact";
import { Hint } from "./commands.tsx";
import { Card, Mark } from "./marks.tsx";
import type { DashboardDocument } from "../src/features/dashboard/documents.ts";

interface FindingsProps {
  readonly findings: DashboardDocument["findings"];
  /** A command is running, which is the likely cause of most findings. */
  readonly isWorking: boolean;
}

export function Findings({ findings, isWorking }: FindingsProps): ComponentChildren {
  if (findings.length === 0) return null;
  const list = (
    <ul class="plain">
      {findings.map(({ severity, object, message, fix }) => (
        <li class="line" key={`${object} ${message}`}>
          <Mark mood={severity === "critical" ? "bad" : "warning"} /> <b>{object}</b>: {message}
          {fix !== undefined && (
            <div class="quiet">
              <Hint text={fix} />
            </div>
          )}
        </li>
      ))}
    </ul>
  );
  if (!isWorking) {
    return <Card title="Problems to fix">{list}</Card>;
  }
  return (
    <Card title="Current problems">
      <details>
        <summary>{findings.length} found while a command is running</summary>
        {list}
      </details>
    </Card>
  );
}
