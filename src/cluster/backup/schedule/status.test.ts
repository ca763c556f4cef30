import { expect, it } from "vitest";
import { findScheduleChange, formatMetrics, readScheduleStatus } from "./status.ts";
import { resolveBackup } from "../../../spec/resolve-platform.ts";
import { SECTION_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

const backup = { to: "s3://backups", schedule: "@daily", volumes: { include: ["*/*"] }, maxAgeHours: 26 };
const at = (seconds: number) => new Date(seconds * 1000).toISOString();

const job = (name: string, type: string, seconds: number, uid = "current") => ({
  metadata: { name, ownerReferences: [{ name: "backup", uid }] },
  status: { conditions: [{ type, message: "deadline exceeded", lastTransitionTime: at(seconds) }] },
});
const pod = (owner: string, seconds: number, end: object) => ({
  metadata: { name: "pod", ownerReferences: [{ name: owner, uid: "" }] },
  status: { containerStatuses: [{ state: { terminated: { finishedAt: at(seconds), ...end } } }] },
});

function read(jobs: readonly object[], pods: readonly object[] = []) {
  const annotations = { [SECTION_ANNOTATION]: JSON.stringify(backup) };
  const cronJob = { metadata: { uid: "current", creationTimestamp: at(1), annotations }, spec: {} };
  const call = ({ path }: { readonly path: string }) => {
    const items = path.includes("/jobs") ? jobs : pods;
    return Promise.resolve({
      status: 200,
      warnings: [],
      body: path.includes("/cronjobs") ? cronJob : { items },
    });
  };
  return readScheduleStatus({ call }, new AbortController().signal);
}

it.each([
  ["no bucket", [pod("b", 18, { message: "first try" }), pod("b", 19, { message: "no\nbucket\n" })]],
  ["OOMKilled", [pod("b", 19, { reason: "OOMKilled" })]],
  ["deadline exceeded", [pod("a", 9, { reason: "Completed" })]],
])("reports a failure while the next Job runs: %s", async (reason, pods) => {
  const running = { ...job("c", "", 0), status: {} };
  const status = await read([job("a", "Complete", 10), job("b", "Failed", 20), running], pods);
  expect(status?.failure).toEqual({ job: "b", reason });
  expect(formatMetrics(status)).toContain("\ncastle_backup_failed 1\n");
  expect(formatMetrics(status)).toContain("\ncastle_backup_last_success_timestamp_seconds 10\n");
});

it("serves the reason of a failure as a label, escaped and shortened", async () => {
  const message = `a/b: "x" \\ \u001b${"y".repeat(4_000)}`;
  const status = await read([job("b", "Failed", 20)], [pod("b", 19, { message })]);
  expect(formatMetrics(status)).toMatch(
    /\ncastle_backup_failure_info\{job_name="b",reason="a\/b: \\"x\\" \\\\ y{588}…"\} 1\n$/,
  );
  expect(formatMetrics(await read([]))).not.toContain("failure_info");
});

it("serves the claims that the last successful backup left unprotected, also after a failure", async () => {
  const reason = "backup.volumes neither includes nor excludes photos/library";
  const jobs = [job("a", "Complete", 10), job("b", "Failed", 20)];
  const serve = async (result: object) =>
    formatMetrics(await read(jobs, [pod("a", 9, { message: JSON.stringify(result) })]));
  expect(await serve({ state: "withheld", reason })).toContain(
    `\ncastle_backup_unprotected_info{reason="${reason}"} 1\n`,
  );
  expect(await serve({ state: "failed", reason: "HTTP 404" })).not.toContain("unprotected_info");
  expect(await serve({ state: "withheld", reason })).toContain("\ncastle_backup_unprotected 1\n");
  expect(await serve({ state: "accepted" })).toContain("\ncastle_backup_unprotected 0\n");
  expect(await serve({ state: "withheld", reason })).toContain("\ncastle_backup_data_lost 0\n");
  expect(await serve({ state: "withheld", reason: "gone", loss: "gone" })).toMatch(
    /unprotected 0\n.*\ncastle_backup_data_lost 1\n.*\ncastle_backup_data_lost_info\{reason="gone"\} 1/,
  );
  // Without the pod, it is unknown.
  expect(formatMetrics(await read(jobs))).not.toContain("unprotected");
});

it("ignores a failure before the last success, and the Jobs of a deleted CronJob", async () => {
  const status = await read([
    job("a", "Failed", 10),
    job("b", "Complete", 20),
    job("c", "Failed", 30, "old"),
  ]);
  expect(status).toMatchObject({ failure: undefined, succeeded: new Date(20_000) });
});

it("compares the CronJob with the spec", async () => {
  const status = await read([]);
  expect(findScheduleChange({ backup }, status)).toBeUndefined();
  expect(findScheduleChange({ backup: { ...backup, keep: 3 } }, status)).toBe("update");
  expect(findScheduleChange({ backup })).toBe("install");
  expect(findScheduleChange({ backup: resolveBackup() }, status)).toBe("remove");
  expect(findScheduleChange({ backup: resolveBackup() })).toBeUndefined();
});
