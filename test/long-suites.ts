import { listReleases, talosReleases } from "../src/parts/releases.ts";
import { qemuTools } from "../src/parts/tool-requirements.ts";
import { minorOf } from "../src/spec/versions.ts";
import { kubernetesReleases, versions } from "../src/support/versions.ts";
import { isRelease, releases } from "./fixtures/released-castle.ts";
import { BARE, CHROMIUM, PLATFORM, STORAGE, type Suite } from "./suite.ts";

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

/** Other hosts, load, rare faults, older releases, and kill matrices. */
export const longSuites: readonly Suite[] = [
  {
    name: "hosts",
    tests: ["test/long/hosts-*"],
    covers: [
      "src/lab/{host-kernel,privileges}.ts",
      "src/{lab/machine,parts}/**",
      "src/cli/completion*.ts",
      "src/cluster/context/{parts,programs}.ts",
      ".github/**",
      "{package.json,scripts/{bundle,start}.js}",
    ],
    onlyIfChanged: true,
    sets: [...PLATFORM, "castle-metrics"],
    parts: ["terraform-provider-proxmox"],
  },
  {
    name: "vm",
    tests: ["test/long/vm/*"],
    covers: [
      "{src/lab/machine/qemu,parts/{talos,vm}}/**",
      "src/lab/{hypervisor/config/virtual-hardware,lan/time-server,machine/drivers}.ts",
      "src/parts/vm-*.ts",
      "src/clients/{talos/block-devices,machines/proxmox/image,machines/proxmox/virtual-machine,talos/install-config,talos/physical-config,talos/store-network,talos/volumes}.ts",
      "src/spec/successor.ts",
      "src/clients/talos/{inherited-image,meta-network,node-state,read-image,schematic}.ts",
      "src/cluster/infrastructure/physical/**",
      "src/features/{reset/wipe-node,upgrade/talos-installer,upgrade/upgrade-talos,upgrade/undo-upgrade}.ts",
      "src/cluster/backup/volumes/claims/{mounts,snapshot-claims,volume-content}.ts",
    ],
    sets: [...BARE, "storage"],
    // The physical and the adopted machine are not VMs in castle.yaml, so `--install-tools` does not cover them.
    tools: [...qemuTools, { name: "ganesha.nfsd", package: "nfs-ganesha-vfs" }],
  },
  {
    name: "long-up",
    tests: ["test/long/{etcd-image,faults,kills,machine-api,neighbours}"],
    covers: [
      "src/clients/talos/**",
      "src/features/{up/**,doctor/examine-castle.ts}",
      "src/cluster/{node/**,change/change-plan.ts,platform/pod-network/**}",
    ],
    sets: BARE,
  },
  {
    name: "long-platform",
    tests: ["test/long/{platform-*,issuers}"],
    covers: ["src/manifests/platform/**", "src/cluster/platform/**"],
    sets: PLATFORM,
  },
  {
    name: "long-secrets",
    tests: ["test/long/secret-store"],
    covers: ["src/clients/secrets/**", "src/lab/infisical/**"],
    sets: BARE,
  },
  {
    name: "long-publish",
    tests: ["test/long/{dockerfile,publish-alone,publish-faults,publish-source-away}"],
    covers: ["src/features/publish/**"],
    sets: PLATFORM,
  },
  {
    name: "long-publish-kills",
    tests: ["test/long/publish-kills"],
    covers: ["src/features/publish/delivery/**"],
    sets: PLATFORM,
  },
  {
    name: "long-traffic",
    tests: ["test/long/{publish-visitors,worker-loss}"],
    covers: ["src/manifests/platform/{sites,traefik*,metallb*}.ts"],
    sets: PLATFORM,
  },
  {
    name: "long-doctor",
    tests: ["test/long/doctor"],
    covers: ["src/features/{doctor/**,ghosts/ghosts.ts}", "src/manifests/read/**"],
    sets: PLATFORM,
  },
  {
    name: "long-ghosts",
    tests: ["test/long/ghost*"],
    covers: ["src/features/ghosts/**"],
    sets: BARE,
  },
  {
    name: "long-chaos",
    tests: ["test/long/chaos"],
    covers: [
      "src/cluster/{infrastructure/quorum,node}/**",
      "src/features/{nodes/**,status/events.ts,status/status.ts}",
    ],
    sets: BARE,
  },
  {
    name: "long-crashes",
    tests: ["test/long/crash-matrix"],
    covers: [
      "src/features/{nodes/**,status/events.ts,status/status.ts,reset/**}",
      "src/cluster/{node,backup}/**",
      "src/features/{restore,upgrade}/**",
    ],
    sets: BARE,
    versions: FROM_PREVIOUS,
  },
  {
    name: "long-volumes",
    tests: ["test/long/volumes-faults"],
    covers: [
      "src/cluster/{backup/volumes,volumes,backup/files,backup/recovery}/**",
      "src/manifests/platform/storage/{images,layout}.ts",
      "src/features/{backup/agent/**,volumes/delete-volume.ts,volumes/move-volume.ts}",
    ],
    sets: STORAGE,
    parts: ["restic"],
  },
  {
    name: "long-monitoring",
    tests: ["test/long/monitoring"],
    covers: ["src/manifests/platform/monitoring/**", "parts/monitoring/**", "parts/exporter/**"],
    sets: [...PLATFORM, "monitoring"],
  },
  {
    name: "long-upgrade",
    tests: ["test/long/upgrade"],
    covers: ["src/features/upgrade/**", "src/support/versions.ts"],
    sets: PLATFORM,
    versions: FROM_OLDEST,
  },
  {
    name: "long-undo",
    tests: ["test/long/undo"],
    covers: ["src/features/upgrade/**", "src/clients/talos/etcd*"],
    sets: BARE,
    versions: [
      { talos: "v1.13.9", kubernetes: "v1.36.8" },
      { talos: "v1.14.1", kubernetes: "v1.36.8" },
    ],
  },
  {
    name: "long-rehearsal",
    tests: ["test/long/rehearsal"],
    covers: ["src/features/{rehearsal,diff/rehearse}/**"],
    sets: PLATFORM,
    versions: FROM_PREVIOUS,
  },
  {
    name: "long-released",
    tests: ["test/long/released-*"],
    covers: [
      "src/spec/**",
      "src/clients/{secrets,machines}/**",
      "src/cluster/backup/files/**",
      "src/manifests/platform/**",
      "src/support/versions.ts",
    ],
    sets: PLATFORM,
    releases: Object.keys(releases).filter(isRelease),
  },
  {
    name: "long-bench",
    tests: ["test/long/bench"],
    covers: ["bench/**"],
    sets: [...STORAGE, "monitoring"],
    tools: [CHROMIUM],
  },
];
