import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { buildPolicy } from "../../src/clients/kubernetes/model/admission.ts";
import { canRunLab } from "../fixtures/parts.ts";
import {
  CHART_FILES,
  claim,
  item,
  NAMESPACE,
  nameItems,
  release,
  toFiles,
} from "../fixtures/pruning/items.ts";
import { TEMPORARY_LABEL } from "../../src/formats/kubernetes-keys.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { ManifestsClone } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { ONE_NODE } from "./own-tree.ts";

const NAME = "t-helm";
const SPEC = `${ONE_NODE}gitops: { path: castle }\nsites: []\nbackup: { volumes: { include: ["*/*"] } }\n`;
const SLOWLY = { ...EVENTUALLY, timeout: 600_000 };

/** Makes a restore last until the test ends it: the pod that writes the files is not reported as running. */
const GATE = buildPolicy(
  { name: "gate" },
  {
    matchConstraints: {
      objectSelector: { matchLabels: { [TEMPORARY_LABEL]: "restore" } },
      resourceRules: [
        { apiGroups: [""], apiVersions: ["v1"], operations: ["UPDATE"], resources: ["pods/status"] },
      ],
    },
    validations: [{ expression: "false" }],
  },
);

/** A chart with a claim on a folder of the node, in a release that uninstalls after 20 seconds. */
function buildFiles(image: string) {
  const { spec } = claim("data", { storageClassName: "", volumeName: "photos" });
  const volume = {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name: "photos" },
    spec: { accessModes: ["ReadWriteOnce"], capacity: { storage: "1Gi" }, hostPath: { path: "/var/photos" } },
  };
  const container = {
    name: "app",
    image,
    command: ["sleep", "infinity"],
    volumeMounts: [{ name: "data", mountPath: "/data" }],
  };
  const deployment = item("apps/v1", "Deployment", "app", {
    selector: { matchLabels: { name: "app" } },
    template: {
      metadata: { labels: { name: "app" } },
      spec: {
        containers: [container],
        terminationGracePeriodSeconds: 1,
        volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
      },
    },
  });
  const { spec: common, ...rest } = release("photos", [claim("data", spec), deployment]);
  const own = { timeout: "20s", install: { remediation: { retries: 3 } }, upgrade: {} };
  const items = [NAMESPACE, volume, { ...rest, spec: { ...common, ...own } }];
  return { ...CHART_FILES, ...toFiles("castle/apps/photos/all.yaml", nameItems(items, "photos")) };
}

describe.skipIf(!canRunLab)("a HelmRelease with install retries", () => {
  let castle: CastleCommand;
  let manifests: ManifestsClone;
  let saved: string;

  const get = async (...args: string[]) =>
    (await castle.try("kubectl", "--", "-n=photos", "get", ...args)).stdout;
  const readReady = () =>
    get("helmrelease/photos", '-o=jsonpath={.status.conditions[?(@.type=="Ready")].status}');
  const readVersion = () => get("helmrelease/photos", "-o=jsonpath={.status.history[0].chartVersion}");
  const readUid = () => get("pvc/data", "-o=jsonpath={.metadata.uid}");
  const runInPod = (script: string) =>
    castle.kubectl("-n=photos", "exec", "deployment/app", "--", "sh", "-euc", `cd /data; ${script}`);
  const hash = () => runInPod("sha256sum *");

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(SPEC);
    await castle.run("up", "--install-tools");
    manifests = await ManifestsClone.open(castle);
    const version = await castle.kubectl("get", "nodes", "-o=jsonpath={..kubeletVersion}");
    // Every lab has this image, and there it has a shell.
    await manifests.pushFiles(buildFiles(`registry.k8s.io/kube-proxy:${version}`));
    await castle.run("reconcile");
    await vi.waitUntil(async () => (await readReady()) === "True", EVENTUALLY);
    await runInPod("for name in wedding birthday; do head -c 2000000 /dev/urandom >$name.jpg; done");
    saved = await hash();
    await castle.run("backup");
  }, 900_000);
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("ends Ready with its files after a rebuild whose restore outlasts its timeout", async () => {
    expect(saved).toMatch(/birthday.jpg\n.*wedding.jpg/);
    const inlineManifests = GATE.map((one, index) => ({
      name: `gate-${index}`,
      contents: JSON.stringify(one),
    }));
    await castle.spec(`${SPEC}talos: ${JSON.stringify({ patches: [{ cluster: { inlineManifests } }] })}\n`);
    const rebuild = castle.start("rebuild", "--yes");
    const countFailures = async () =>
      (await get("secrets", "-l=name=photos,status=failed", "-o=name")).split("\n").filter(Boolean).length;
    await vi.waitUntil(async () => rebuild.exitCode !== null || (await countFailures()) >= 2, SLOWLY);
    const uid = await readUid();
    expect(await get("pods", "-o=name")).toBe("");
    await castle.try("kubectl", "--", "delete", "validatingadmissionpolicybinding/gate");
    const { exitCode, stderr } = await rebuild;
    expect([exitCode, stderr]).toEqual([0, expect.stringContaining("The data of photos/data returns")]);
    await expect.poll(readReady, EVENTUALLY).toBe("True");
    expect([await hash(), await readUid()]).toEqual([saved, uid]);
  }, 1_200_000);

  it("is Ready with the backup's files after a restore, and follows Git again", async () => {
    await castle.spec(SPEC);
    await runInPod("rm wedding.jpg");
    await castle.run("restore", "newest", "--overwrite-volumes", "--yes");
    await manifests.pushFiles({ "charts/one/Chart.yaml": "apiVersion: v2\nname: one\nversion: 2.0.0\n" });
    await castle.run("reconcile");
    await expect.poll(readVersion, EVENTUALLY).toBe("2.0.0");
    await expect.poll(readReady, EVENTUALLY).toBe("True");
    expect(await hash()).toBe(saved);
  }, 1_200_000);
});
