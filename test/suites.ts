import { manifestParts } from "../src/parts/manifest-parts.ts";
import { configSuites } from "./config-suites.ts";
import { dataSuites } from "./data-suites.ts";
import { longSuites } from "./long-suites.ts";
import { monitoringSuites } from "./monitoring-suites.ts";
import { previewSuites } from "./preview-suites.ts";
import { API_SERVER, BARE, CHROMIUM, FLUX, PLATFORM, type Suite } from "./suite.ts";

/** What `npm test` runs. It needs only Node.js and Git. */
export const unitSuite: Suite = {
  name: "unit",
  tests: ["{src,bench}/**/*", "test/unit/!(package)"],
  covers: ["**"],
};

/** What `npm run test:cluster` runs. */
export const coreSuite: Suite = {
  name: "core",
  tests: [
    "test/contract/host/*",
    "test/contract/{talosctl,validate,platform,backup-shelves,kubernetes-client,maintenance,operators-lock}",
    "test/contract/hypervisor-{adopted,api,disks,kill,power,recording,storage,strict}",
    "test/contract/publish/{source,vendor-registries}",
    "test/contract/{claim-states,data-random,data-scripts,secret-*,sequences,untested-releases}",
    "test/e2e/castle",
  ],
  covers: ["**"],
  sets: PLATFORM,
  parts: [...API_SERVER, "restic", "talosctl"],
  acceptsDownloads: true,
};

const regularSuites: readonly Suite[] = [
  {
    name: "infra",
    tests: ["test/contract/{infra*,roll,hypervisor,hypervisor-clone}"],
    covers: [
      "src/clients/machines/**",
      "src/lab/hypervisor/**",
      "src/features/up/rolling-update.ts",
      "src/cluster/node/{change-node,node-change,node-health}.ts",
      "{parts/proxmox-provider,test/fixtures/proxmox}/**",
      "examples/*/castle.yaml",
    ],
    parts: ["terraform-provider-proxmox", "restic", "talosctl"],
  },
  {
    name: "lab",
    tests: ["test/contract/{lan*,machine*,faults*}"],
    covers: [
      "src/lab/*",
      "src/lab/{daemon,lan,machine,uplink}/**",
      "{parts,src/parts}/**",
      "src/cli/commands/{lab/*,parts.*}",
      "src/cluster/context/prerequisites.ts",
      "src/cluster/context/{lab,lab-uplink,parts}.ts",
    ],
    sets: BARE,
    parts: ["pebble"],
  },
  {
    name: "parts",
    tests: ["test/contract/{build-signal,go-sources,probe}"],
    covers: ["parts/**", "src/clients/talos/proto/**", "scripts/check-protos.js"],
  },
  {
    name: "install",
    tests: ["test/unit/package", "test/contract/install", "test/e2e/installed"],
    covers: ["scripts/{bundle,prepare,release-branch}.js", "package.json", "{parts,examples}/**"],
    sets: BARE,
  },
  {
    name: "publish",
    tests: [
      "test/contract/{publish-*,image-registry,own-images,site-image}",
      "test/contract/publish/{alone,cluster,flux,gitops,named-bases,official-base,pull-secret,registry*,rollback}",
      "test/e2e/publish",
    ],
    covers: [
      "src/features/publish/**",
      "src/clients/{registry,git,flux}/**",
      "src/cli/commands/{publish,init}.*",
      "src/features/publish/publish-target.ts",
      "src/features/up/own-images.ts",
      "parts/{hugo,nginx,placeholder}/**",
      "examples/blog/**",
    ],
    sets: PLATFORM,
    parts: API_SERVER,
    tools: [CHROMIUM],
  },
  {
    name: "platform",
    tests: [
      "test/contract/{certificates,examples,kustomize,scheduler}",
      "test/e2e/{platform,certificates,gitops}",
    ],
    covers: [
      "src/manifests/platform/*",
      "examples/**/*.yaml",
      "src/clients/{secrets,git,flux}/**",
      "src/cluster/platform/**",
      "src/cli/commands/{certs,login,reconcile,secrets}.*",
      "src/cluster/context/{manifests,platform-inputs,secret-store}.ts",
      "parts/{cert-manager,flux,metallb,pebble,traefik}/**",
    ],
    sets: PLATFORM,
    parts: [...API_SERVER, "cert-manager", "cilium-chart"],
  },
  {
    name: "apps",
    tests: ["test/contract/apps-folder", "test/contract/flux", "test/e2e/apps"],
    covers: [
      "src/cluster/platform/apps/**",
      "src/clients/flux/**",
      "src/features/{doctor/diseases,apps}/**",
      "src/lab/uplink/**",
      "src/manifests/platform/app*",
      "src/cli/commands/app*",
      "src/manifests/platform/{flux*,metrics-server.ts}",
    ],
    sets: [...PLATFORM, "castle-metrics"],
    parts: [...API_SERVER, "metrics-server-chart", ...FLUX],
  },
  {
    name: "recovery",
    tests: ["test/contract/vip-warden", "test/e2e/recovery"],
    covers: [
      "src/clients/{talos,kubernetes}/**",
      "src/cluster/infrastructure/*",
      "src/features/{up/**,doctor/examine-castle.ts}",
      "src/cluster/{node/**,change/change-plan.ts,platform/pod-network/**,infrastructure/**}",
      "src/lab/{daemon,machine}/**",
      "src/cli/commands/{up,down,plan}.*",
      "src/cluster/{context/infrastructure.ts,change/**}",
      "src/features/{apps/change-app,volumes/change-volumes}.ts",
      "parts/{kubernetes,talos,vip-warden}/**",
    ],
    sets: BARE,
    parts: ["etcd", "vip-warden"],
  },
  {
    name: "changes",
    tests: ["test/e2e/changes"],
    covers: [
      "src/features/{up/**,doctor/examine-castle.ts}",
      "src/cluster/{node/**,change/change-plan.ts,platform/pod-network/**}",
      "src/clients/machines/proxmox/{machine-*,*setting*}",
    ],
    sets: BARE,
  },
  {
    name: "small",
    tests: ["test/e2e/{small,without-vip}"],
    covers: [
      "src/spec/{control-planes,workload-nodes}.ts",
      "src/manifests/platform/{metallb*,traefik*,pod,sites}.ts",
      "src/cluster/node/drain/**",
    ],
    sets: PLATFORM,
  },
  {
    name: "cilium",
    tests: ["test/contract/pod-network", "test/e2e/cilium"],
    covers: [
      "src/manifests/platform/cilium*",
      "src/parts/cilium*",
      "src/cluster/platform/pod-network/**",
      "src/features/up/pod-network/raise.ts",
      "src/clients/kubernetes/helm.ts",
      "parts/{cilium,helm}/**",
    ],
    sets: [...PLATFORM, "cilium"],
    parts: [...API_SERVER, "helm", "cilium-chart", ...FLUX],
  },
  {
    name: "pools",
    tests: ["test/e2e/{pools,physical-off}"],
    covers: [
      "src/spec/edit/**",
      "src/features/{nodes/**,status/events.ts,status/status.ts}",
      "src/cluster/node/**",
      "src/features/up/labels-and-taints.ts",
      "src/cluster/infrastructure/physical/**",
      "src/cluster/infrastructure/ledger/unlisted-machines.ts",
    ],
    sets: BARE,
  },
  {
    name: "nodes",
    tests: ["test/e2e/{moves,clean-slate}"],
    covers: [
      "src/cluster/infrastructure/quorum/**",
      "src/features/ghosts/classify/**",
      "src/spec/edit/**",
      "src/features/{nodes/**,status/events.ts,status/status.ts,ghosts/**,reset/**}",
      "src/cluster/node/**",
      "src/cluster/infrastructure/{etcd,ledger}/**",
      "src/cli/commands/{nodes,ghosts}.*",
    ],
    sets: BARE,
  },
  {
    name: "backup",
    tests: ["test/contract/{backup-snapshot,dead-webhooks}", "test/e2e/{backup,restore-*}"],
    covers: [
      "src/cluster/{backup,change/lock}/**",
      "src/cli/commands/{backup,restore}.*",
      "src/features/{backup,restore}/**",
      "src/cluster/context/recipients.ts",
      "src/cluster/context/backups.ts",
    ],
    sets: PLATFORM,
    parts: ["etcd"],
  },
  ...dataSuites,
  {
    name: "trust",
    tests: ["test/e2e/trust*"],
    covers: [
      "src/cluster/{infrastructure/agreement,backup/protection,node/lost-etcd,node/try-config,platform/flux/foreign-flux}.ts",
      "src/cluster/change/{backup-schedule,lost-disks}.ts",
      "src/cli/{environment-flags,tracked-keys}.ts",
      "src/features/backup/recovery-list.ts",
    ],
    sets: [...PLATFORM, "storage"],
    parts: ["restic"],
  },
  {
    name: "adopt",
    tests: ["test/contract/adopt*", "test/e2e/adopt"],
    covers: [
      "src/**/{adopt,leave,handover}*",
      "src/features/adopt/**",
      "src/clients/machines/proxmox/inheritance/**",
      "src/clients/talos/{config-edits,links}.ts",
      "src/cluster/platform/flux/**",
    ],
    sets: [...PLATFORM, "storage"],
    parts: ["restic", "talosctl"],
  },
  {
    name: "operate",
    tests: ["test/contract/{access,renovate,stop-credentials,rotate*}", "test/e2e/operate*"],
    covers: [
      "src/features/{access,rotate,secrets}/**",
      "src/cluster/{context/*secret*,infrastructure/generation,infrastructure/outdated-secrets}.ts",
      "src/features/maintenance/**",
      "src/cluster/node/drain/**",
      "src/cli/commands/{access,maintenance,rotate,stop}.*",
      "src/clients/secrets/**",
      "src/cluster/backup/{files/rotated-secrets,volumes/passwords}.ts",
      "{src/spec/renovate.ts,docs/ci.md}",
    ],
    sets: [...PLATFORM, "storage"],
    parts: ["restic", "talosctl"],
  },
  {
    name: "bootstrap",
    tests: ["test/contract/bootstrap-list", "test/e2e/bootstrap"],
    covers: [
      "src/spec/{*bootstrap,values}.ts",
      "src/cluster/platform/{pod-network,flux}/**",
      "src/features/up/pod-network/raise.ts",
    ],
    sets: PLATFORM,
    parts: [...API_SERVER, "helm", "cilium-chart"],
  },
  {
    name: "upgrade",
    tests: ["test/contract/{lab-*,upgrade-folder}", "test/e2e/upgrade*"],
    covers: [
      "src/cluster/node/drain/**",
      "src/cli/commands/upgrade*",
      "src/features/{upgrade,rehearsal,diff/rehearse}/**",
      "src/lab/{daemon/system*,hypervisor/boot-slots,machine/guest-agent}.ts",
      "src/support/versions.ts",
    ],
    sets: [...BARE, "storage"],
    parts: manifestParts.map(({ name }) => name),
  },
  {
    name: "doctor",
    tests: ["test/e2e/doctor"],
    covers: [
      "src/features/{doctor/**,ghosts/ghosts.ts,dashboard/**}",
      "src/manifests/read/**",
      "dashboard/**",
      "src/cli/commands/{doctor,health,dashboard}.*",
      "src/features/{dashboard/**,status/examination.ts}",
    ],
    sets: PLATFORM,
    tools: [CHROMIUM],
  },
];

/** Every test file belongs to exactly one of them. */
export const suites: readonly Suite[] = [
  unitSuite,
  coreSuite,
  ...configSuites,
  ...regularSuites,
  ...monitoringSuites,
  ...previewSuites,
  ...longSuites,
];
