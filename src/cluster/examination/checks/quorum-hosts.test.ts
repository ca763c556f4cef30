import { expect, test } from "vitest";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import type { Examination } from "../examination.ts";
import { judgeHealth } from "../health.ts";

function judge(hosts: Examination["hosts"], hostCount = 3) {
  const examination = healthyExamination();
  const nodes = examination.castle.nodes.map((node, index) => ({
    ...node,
    host: `pve${(index % hostCount) + 1}`,
  }));
  const { healthy, checks } = judgeHealth({
    ...examination,
    castle: { ...examination.castle, nodes },
    hosts,
  });
  return { healthy, ...checks.find(({ id }) => id === "quorum-hosts") };
}

test("a migration is a finding only if it puts the quorum on one host", () => {
  expect(judge(new Map([["fortress-cp-2", "pve4"]]))).toMatchObject({ healthy: true, findings: [] });
  expect(judge(new Map([["fortress-cp-2", "pve1"]]))).toMatchObject({
    healthy: false,
    findings: [{ object: "pve1", fix: expect.stringMatching(/migrate VM \d+ to pve2$/) }],
  });
});

test.each([1, 2])("a cluster that is planned for %i hosts stays healthy", (count) => {
  expect(judge(new Map(), count)).toMatchObject({
    healthy: true,
    skipped: "castle.yaml places the quorum on pve1",
  });
});

test("without the hypervisor, the check is reported as not done", () => {
  expect(judge("unknown")).toMatchObject({ healthy: true, skipped: expect.stringContaining("hypervisor") });
});
