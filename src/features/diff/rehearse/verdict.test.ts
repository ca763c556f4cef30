import { describe, expect, it } from "vitest";
import type { Check } from "./checks.ts";
import { addLogs } from "./logs.ts";
import { Progress } from "./progress.ts";
import type { Scope } from "./scope.ts";
import { assessResponses } from "./services.ts";
import { judgeRehearsal, type StageResult } from "./verdict.ts";

const [WEB, DB, CLAIM] = [
  "Deployment shop/web",
  "StatefulSet shop/db",
  "PersistentVolumeClaim shop/data",
] as const;
const scope: Scope = {
  active: new Set(),
  changed: new Set([WEB]),
  tested: new Set(["shop"]),
  running: new Set(["shop", "dns"]),
  system: new Set(),
  flux: "flux-system",
  operated: [],
  operators: ["cnpg"],
  untested: [],
};

type States = Readonly<Record<string, Check["state"]>>;

function toChecks(states: States, more: Partial<Check> = {}) {
  return new Map(Object.entries(states).map(([name, state]) => [name, { state, message: state, ...more }]));
}

function judge(states: States, more: Partial<StageResult> = {}) {
  const base = {
    checks: toChecks({ [WEB]: "ok" }),
    claims: new Map([[CLAIM, { uid: "1", volume: "pv", users: [WEB] }]]),
    isTimedOut: false,
  };
  return judgeRehearsal(scope, {
    base,
    change: { ...base, checks: toChecks(states), ...more },
    revert: base,
  });
}

describe("the verdict of a rehearsal", () => {
  it.each<[States, string, string]>([
    [{ [WEB]: "ok" }, "passed", "passed"],
    [{ [WEB]: "ok", "Deployment dns/external": "blocked", [DB]: "idle" }, "passed", "passed"],
    [{ [WEB]: "ok", [DB]: "blocked" }, "untested", "untested"],
    [{ [WEB]: "ok", "Deployment cnpg/operator": "blocked" }, "untested", "untested"],
    [{ [WEB]: "idle" }, "untested", "untested"],
    [{ [WEB]: "failing", [DB]: "blocked" }, "failed", "passed"],
  ])("%j: the change is %s, and the revert %s", (states, change, revert) => {
    expect(judge(states)).toMatchObject({ change: { outcome: change }, revert: { outcome: revert } });
  });

  it("blames what still waits only after the timeout", () => {
    expect(judge({ [WEB]: "waiting", [DB]: "failed" }).change.failures).toMatchObject([{ object: DB }]);
    expect(judge({ [WEB]: "waiting" }, { isTimedOut: true }).change.failures).toMatchObject([
      { object: WEB },
    ]);
  });

  it("accepts a new claim that gets the same volume", () => {
    const claims = new Map([[CLAIM, { uid: "2", volume: "pv", users: [WEB] }]]);
    expect(judge({ [WEB]: "ok" }, { claims }).change.outcome).toBe("passed");
  });

  it("does not pass an application that is newer than the backup", () => {
    const base = {
      checks: toChecks({ [WEB]: "ok" }),
      claims: new Map([[CLAIM, { uid: "1", isNew: true, users: [WEB] }]]),
      isTimedOut: false,
    };
    expect(judgeRehearsal(scope, { base, change: base, revert: base })).toMatchObject({
      change: { outcome: "untested" },
      passed: [],
      untested: [{ object: WEB }],
    });
  });

  it("reports a lost claim, unless its application is removed too", () => {
    for (const claims of [new Map(), new Map([[CLAIM, { uid: "2", users: [] }]])])
      expect(judge({ [WEB]: "ok" }, { claims }).change.failures).toMatchObject([{ object: CLAIM }]);
    expect(judge({}, { claims: new Map() }).change.outcome).toBe("passed");
  });

  it.each([
    [200, 302, "ok"],
    [404, 404, "ok"],
    [200, 404, "failing"],
    [401, 503, "failing"],
    [200, undefined, "waiting"],
    [undefined, undefined, undefined],
  ])("takes HTTP %s and then %s as %s", (earlier, status, state) => {
    expect(assessResponses([{ port: 1, status }], earlier === undefined ? {} : { 1: earlier })?.state).toBe(
      state,
    );
  });

  it("hides Secrets' values and their parts in logs", async () => {
    const data = {
      short: btoa("open"),
      long: btoa("open sesame"),
      url: btoa("postgres://app:hunter2@db"),
      file: btoa('token: "abcdefgh"\n'),
    };
    const api = {
      call: async () => ({ status: 200, body: { items: [{ data }] }, warnings: [] }),
      fetch: () => Promise.reject(new Error("no container")),
    };
    const checks = toChecks(
      { [WEB]: "failed" },
      { log: "open sesame, open%20sesame, hunter2, abcdefgh, earlier" },
    );
    const found = await addLogs(
      { api, secrets: new Set(["earlier"]), signal: new AbortController().signal },
      checks,
    );
    expect(found.get(WEB)?.log).toBe("***, ***, ***, ***, ***");
  });
});

/** @param rounds seconds, states, and crashes */
function watch(...rounds: (readonly [number, States, number?])[]) {
  const progress = new Progress(300_000);
  return rounds
    .map(
      ([at, states, crashes]) =>
        progress.assess(toChecks(states, crashes === undefined ? {} : { crashes }), at * 1000) ?? "…",
    )
    .join(" ");
}

describe("the end of a stage", () => {
  it("requires everything to stay ready", () => {
    expect(watch([0, { web: "ok" }], [5, { web: "waiting" }], [20, { web: "ok" }], [40, { web: "ok" }])).toBe(
      "… … … settled",
    );
  });

  it("comes at once for a failed Job, and at the timeout for a slow start", () => {
    expect(watch([0, { job: "failed", web: "waiting" }])).toBe("failed");
    expect(watch([0, { web: "waiting" }], [299, { web: "waiting" }], [300, { web: "waiting" }])).toBe(
      "… … timed-out",
    );
  });

  it("gives a crashing pod another try after its database has started", () => {
    const states = { web: "failing", db: "ok" } as const;
    expect(
      watch([0, { ...states, db: "waiting" }, 4], [10, states, 4], [60, states, 4], [90, states, 5]),
    ).toBe("… … … failed");
  });
});
