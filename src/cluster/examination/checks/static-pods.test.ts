import { expect, it } from "vitest";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import { staticPods } from "./static-pods.ts";
import { judge } from "../../../../test/fixtures/examination/diagnose.ts";

it("reports an API server that hangs although its pod is ready", () => {
  expect(judge(staticPods, { ...healthyExamination(), hangingApiServers: ["fortress-cp-3"] })).toMatchObject([
    { object: "kube-apiserver on fortress-cp-3", message: "it accepts connections but does not respond" },
  ]);
});
