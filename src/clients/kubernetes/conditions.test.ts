import { describe, expect, it } from "vitest";
import { assessCondition } from "./conditions.ts";

type Status = "True" | "False" | "Unknown";

function observed(
  conditions: readonly { type: string; status: Status; reason?: string; observedGeneration?: number }[],
) {
  return {
    metadata: { generation: 3 },
    status: { conditions: conditions.map((condition) => ({ message: "words", ...condition })) },
  };
}

describe("assessCondition", () => {
  it("waits while the object has no status", () => {
    expect(assessCondition({ metadata: {} }, "Ready")).toEqual({
      kind: "waiting",
      words: "it has not reported a status yet",
    });
  });

  it("returns the reason and message of a true condition", () => {
    const verdict = assessCondition(
      observed([{ type: "Ready", status: "True", reason: "Succeeded" }]),
      "Ready",
    );
    expect(verdict).toEqual({ kind: "true", words: "Succeeded: words" });
  });

  it("ignores a condition from an earlier generation, whether true or false", () => {
    for (const status of ["True", "False"] as const) {
      const earlier = observed([{ type: "Ready", status, reason: "X", observedGeneration: 2 }]);
      expect(assessCondition(earlier, "Ready").kind).toBe("waiting");
    }
  });

  it("waits while the API server installs a CustomResourceDefinition", () => {
    const installing = observed([{ type: "Established", status: "False", reason: "Installing" }]);
    expect(assessCondition(installing, "Established").kind).toBe("waiting");
  });

  it.each(["DependencyNotReady", "HealthCheckCanceled"])("waits if the reason is %s", (reason) => {
    const waiting = observed([{ type: "Ready", status: "False", reason }]);
    expect(assessCondition(waiting, "Ready").kind).toBe("waiting");
  });

  it("treats a false condition as final only if the object is stalled", () => {
    const failing = { type: "Ready", status: "False", reason: "GitOperationFailed" } as const;
    expect(assessCondition(observed([failing]), "Ready")).toMatchObject({ kind: "false", final: false });
    const stalled = observed([failing, { type: "Stalled", status: "True", reason: "URLInvalid" }]);
    expect(assessCondition(stalled, "Ready")).toMatchObject({
      kind: "false",
      final: true,
      words: "URLInvalid: words",
    });
  });
});
