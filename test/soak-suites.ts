import { manifestParts } from "../src/parts/manifest-parts.ts";
import { listReleases, talosReleases } from "../src/parts/releases.ts";
import { qemuTools } from "../src/parts/tool-requirements.ts";
import { minorOf } from "../src/spec/versions.ts";
import { kubernetesReleases, versions } from "../src/support/versions.ts";
import { isRelease, releases } from "./fixtures/released-castle.ts";
import { BARE, CHROMIUM, FLUX, PLATFORM, STORAGE, type Suite } from "./suite.ts";

/** The versions that an upgrade from these passes through: first each Talos, then each Kubernetes. */
function listUpgradePath(talos = "", kubernetes = "") {
  const pairs = listReleases();
  const first = pairs.findIndex((pair) => pair.talos === talos && pair.kubernetes === kubernetes);
  return pairs.slice(first).filter((pair) => {
    if (pair.kubernetes === kubernetes) return true;
    return pair.talos === versions.talos && minorOf(pair.kubernetes) > minorOf(kubernetes);
  });
}

const FROM_OLDEST = listUpgradePath(talosReleases[0], kubernetesReleases[0]);
const FROM_PREVIOUS = listUpgradePath(talosReleases.at(-2), kubernetesReleases.at(-2));

/** What `npm run test:soak` runs in turn: variants of the journeys, rare faults, load, kill matrices, and other hosts. */
export const soakSuites: readonly Suite[] = [
  {
    name: "up",
    tests: [
      "test/e2e/{changes,small,without-vip,bootstrap}",
      "test/long/{etcd-image,faults,kills,machine-api,neighbours}",
    ],
    sets: PLATFORM,
    parts: ["helm", "cilium-chart"],
  },
  {
    name: "nodes",
    tests: ["test/e2e/{recovery,pools,physical-off,clean-slate}", "test/long/{ghost*,chaos}"],
    cluster: "t-nodes",
    sets: [...BARE, "storage"],
  },
  { name: "crashes", tests: ["test/long/crash-matrix"], sets: BARE, versions: FROM_PREVIOUS },
  {
    name: "platform",
    tests: ["test/e2e/{certificates,gitops*}", "test/long/{platform-*,issuers}"],
    sets: PLATFORM,
  },
  {
    name: "cilium",
    tests: ["test/e2e/cilium"],
    sets: [...PLATFORM, "cilium"],
    parts: ["helm", "cilium-chart"],
  },
  {
    name: "apps",
    tests: ["test/e2e/apps"],
    sets: [...PLATFORM, "castle-metrics"],
    parts: ["metrics-server-chart"],
  },
  { name: "publish", tests: ["test/long/{dockerfile,publish-*,worker-loss}"], sets: PLATFORM },
  {
    name: "monitoring",
    tests: ["test/e2e/alerts", "test/long/{monitoring,doctor}"],
    sets: [...STORAGE, "monitoring"],
  },
  {
    name: "backup",
    tests: ["test/e2e/{backup,restore-*,trust*,volumes*}", "test/long/volumes-faults"],
    sets: STORAGE,
    parts: ["etcd", "restic", "talosctl"],
  },
  {
    name: "data",
    tests: ["test/e2e/data*"],
    cluster: "t-data",
    sets: STORAGE,
    parts: [...FLUX, "local-path-provisioner", "restic", "talosctl"],
  },
  {
    name: "operate",
    tests: ["test/e2e/operate*", "test/long/secret-store"],
    sets: STORAGE,
    parts: ["restic", "talosctl"],
  },
  {
    name: "twin",
    tests: ["test/e2e/{twin-*,diff-rehearse}"],
    sets: STORAGE,
    parts: ["image-helm-controller", "helm", "restic"],
  },
  { name: "rehearsal", tests: ["test/long/rehearsal"], sets: PLATFORM, versions: FROM_PREVIOUS },
  {
    name: "upgrade",
    tests: ["test/e2e/upgrade*", "test/long/upgrade"],
    sets: STORAGE,
    parts: manifestParts.map(({ name }) => name),
    versions: FROM_OLDEST,
  },
  { name: "adopted", tests: ["test/e2e/adopt-*"], cluster: "t-adopt", sets: STORAGE, parts: ["talosctl"] },
  {
    name: "undo",
    tests: ["test/long/undo"],
    sets: BARE,
    versions: [
      { talos: "v1.13.9", kubernetes: "v1.36.8" },
      { talos: "v1.14.1", kubernetes: "v1.36.8" },
    ],
  },
  {
    name: "released",
    tests: ["test/long/released-*"],
    sets: STORAGE,
    releases: Object.keys(releases).filter(isRelease),
  },
  {
    name: "install",
    tests: ["test/unit/package", "test/contract/install", "test/e2e/installed"],
    sets: BARE,
  },
  {
    name: "hosts",
    tests: ["test/long/hosts-*"],
    sets: [...PLATFORM, "castle-metrics"],
    parts: ["terraform-provider-proxmox"],
  },
  {
    name: "vm",
    tests: ["test/long/vm/*"],
    sets: [...BARE, "storage"],
    // The physical and the adopted machine are not VMs in castle.yaml, so `--install-tools` does not cover them.
    tools: [...qemuTools, { name: "ganesha.nfsd", package: "nfs-ganesha-vfs" }],
  },
  { name: "bench", tests: ["test/long/bench"], sets: [...STORAGE, "monitoring"], tools: [CHROMIUM] },
];
