import { describe, expect, test } from "vitest";
import {
  IMAGE,
  ago,
  crashed,
  diagnoseObjects,
  pod,
  waiting,
  warning,
} from "../../../test/fixtures/examination/application.ts";
import { AT, healthyExamination } from "../../../test/fixtures/examination/healthy.ts";
import { object, platformCastle } from "../../../test/fixtures/examination/platform.ts";
import { diagnose } from "../../../test/fixtures/examination/diagnose.ts";

const NEW = { metadata: { creationTimestamp: ago(10) } };
const NOT_FOUND = `failed to resolve reference "${IMAGE}": ${IMAGE}: not found`;
const NO_HOST = "failed to do request: dial tcp: lookup registry.example.com: no such host";
const OOM = { reason: "OOMKilled", exitCode: 137 };

const only = (disease: string, words: string) => [{ disease, message: expect.stringContaining(words) }];
const running = (seconds: number) => ({ state: { running: { startedAt: ago(seconds) } } });

describe("image pulls", () => {
  test.each([
    ["no such name or tag", NOT_FOUND],
    ["valid login", "pull access denied, repository does not exist or may require authorization"],
    ["valid login", "failed to fetch anonymous token: unexpected status: 403 Forbidden"],
    ["architecture", "no match for platform in manifest: not found"],
    ["rate limit", "429 Too Many Requests - Server message: toomanyrequests"],
    ["unreachable", NO_HOST],
    ["certificate", "tls: failed to verify certificate: x509: certificate signed by unknown authority"],
  ])("%s: %s", (words, message) => {
    expect(diagnoseObjects(pod(waiting("ErrImagePull", message)))).toMatchObject(only("image-pull", words));
  });

  test("takes the error from an event if the status lacks it", () => {
    const found = diagnoseObjects(
      pod(waiting("ImagePullBackOff", `Back-off pulling image "${IMAGE}"`)),
      warning({}, "Failed", `Failed to pull image "${IMAGE}": ${NOT_FOUND}`),
    );
    expect(found).toMatchObject(only("image-pull", "no such name"));
  });

  test("reports an unreachable registry once for all its images", () => {
    const state = waiting("ErrImagePull", NO_HOST);
    const other = { deployment: "cart", container: { image: "registry.example.com/cart:1.0.0" } };
    expect(diagnoseObjects(pod(state), pod(state, { name: "web-2" }), pod(state, other))).toMatchObject([
      { object: "Deployment shop/web", symptoms: ["Deployment shop/cart"] },
    ]);
  });

  test("suggests lab commands only in a lab", () => {
    const manifests = [pod(waiting("ErrImagePull", NOT_FOUND))];
    const lab = platformCastle();
    const castle = { ...lab, hypervisor: { ...lab.hypervisor, internet: false } };
    expect(diagnose({ manifests, others: [], at: AT, castle })[0]?.fix).toMatch(/lab load.*lab\.internet/);
    expect(diagnoseObjects(...manifests)[0]?.fix).not.toContain("lab");
  });
});

describe("a terminated container is diagnosed", () => {
  const init = { status: { initContainerStatuses: [crashed({ exitCode: 3 })] } };
  const probe = warning({ fieldPath: "spec.containers{web}" }, "Unhealthy", "Liveness probe failed: 404");
  const limited = { container: { resources: { limits: { memory: "64Mi" } } } };

  test.each([
    ["crash-loop", "keeps exiting with code 1", [pod(crashed()), pod(crashed(), { name: "web-2" })]],
    ["crash-loop", "with code 1", [pod({ ...crashed(), ...running(1) })]],
    ["crash-loop", "with code 0", [pod(crashed({ exitCode: 0 }))]],
    ["crash-loop", "init container web keeps exiting with code 3", [pod(waiting("PodInitializing"), init)]],
    ["crash-loop", "cannot start: no file", [pod(crashed({ reason: "StartError", message: "no file" }))]],
    ["crash-loop", "Liveness probe failed", [pod(crashed({ exitCode: 137 })), probe]],
    ["out-of-memory", "limit of 64Mi", [pod(crashed(OOM), limited)]],
    ["out-of-memory", "on its node", [pod({ ...crashed(OOM), ...running(10), ready: true })]],
  ])("%s: %s", (disease, words, objects) => {
    expect(diagnoseObjects(...objects)).toMatchObject(only(disease, words));
  });
});

const claim = (spec: object) =>
  object({
    kind: "PersistentVolumeClaim",
    name: "data",
    namespace: "shop",
    spec,
    status: { phase: "Pending" },
  });
const storage = (provisioner: string, volumeBindingMode = "Immediate") => [
  claim({ storageClassName: "fast" }),
  object({ kind: "StorageClass", name: "fast", provisioner, volumeBindingMode }),
];
const consumer = (message = "pod has unbound immediate PersistentVolumeClaims") =>
  pod(
    {},
    {
      spec: { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
      status: { conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable", message }] },
    },
  );

describe("claims", () => {
  const full = warning({ kind: "PersistentVolumeClaim", name: "data" }, "ProvisioningFailed", "no space");
  const local = storage("kubernetes.io/no-provisioner", "WaitForFirstConsumer");

  test.each([
    ["has no default", [claim({}), consumer()]],
    ["StorageClass fast does not exist", [claim({ storageClassName: "fast" }), consumer()]],
    ["example.com/csi has not created", [...storage("example.com/csi"), consumer()]],
    ["example.com/csi fails", [...storage("example.com/csi"), consumer(), full]],
    [
      "no PersistentVolume",
      [...local, consumer("1 node(s) didn't find available persistent volumes to bind")],
    ],
  ])("%s, and the pod is only a symptom", (words, objects) => {
    const found = diagnoseObjects(...objects);
    expect(found).toMatchObject(only("unbound-claim", words));
    expect(found[0]?.symptoms).toEqual(["Deployment shop/web"]);
  });

  test.each([{}, { storageClassName: "castle" }])(
    "the fix for a claim with %j is the section storage",
    (spec) => {
      const input = {
        manifests: [claim(spec), consumer()],
        others: [],
        at: AT,
        examination: healthyExamination(),
      };
      const found = diagnose(input).find(({ disease }) => disease === "unbound-claim");
      expect(found?.fix).toMatch(/^add storage: .* to castle\.yaml/);
    },
  );

  test("a claim that waits for its pod is not blamed for it", () => {
    expect(diagnoseObjects(...local, consumer("1 Insufficient cpu"))).toMatchObject(
      only("pod-pending", "cpu"),
    );
  });
});

describe("no finding", () => {
  const completed = { ...crashed(), state: { terminated: { exitCode: 0 } } };
  const database = { kind: "StatefulSet", name: "db", namespace: "shop" };
  const refusal = warning(database, "FailedCreate", 'violates PodSecurity "baseline:latest": privileged');

  test.each([
    ["a starting pod", [pod(waiting("ContainerCreating"))]],
    ["a new pod's first network error", [pod(waiting("ErrImagePull", NO_HOST), NEW)]],
    ["one restart", [pod({ ...crashed(), restartCount: 1 })]],
    ["a container that has recovered", [pod({ ...crashed(), ...running(15) })]],
    ["a restart of the node", [pod(crashed({ reason: "Unknown", exitCode: 255 }))]],
    ["an old lack of memory", [pod({ ...crashed({ ...OOM, finishedAt: ago(3_600) }), ...running(3_590) })]],
    ["a finished Job", [pod(crashed(OOM), { status: { phase: "Failed" } })]],
    ["a pod that is being deleted", [pod(crashed(), { metadata: { deletionTimestamp: ago(1) } })]],
    [
      "an init container that succeeded at last",
      [pod({}, { status: { initContainerStatuses: [completed] } })],
    ],
    ["a new pod whose database starts", [pod(crashed(), NEW), pod(running(5), { ...NEW, deployment: "db" })]],
    ["a claim that waits for its first pod", storage("example.com/csi", "WaitForFirstConsumer")],
    [
      "a refusal that was corrected",
      [object({ ...database, spec: { replicas: 1 }, status: { replicas: 1 } }), refusal],
    ],
  ])("for %s", (_, objects) => expect(diagnoseObjects(...objects)).toEqual([]));
});
