import { manifestParts } from "../src/parts/manifest-parts.ts";
import { API_SERVER, BARE, CHROMIUM, FLUX, STORAGE, type Suite } from "./suite.ts";

export interface ReleasePart extends Suite {
  /** The folders of `src` whose changes select it. Each feature is in exactly one journey. */
  readonly folders: readonly string[];
}

const MANIFESTS = manifestParts.map(({ name }) => name);

function defineJourney(
  name: string,
  scenarios: readonly string[],
  rest: Omit<ReleasePart, "name" | "tests">,
): ReleasePart {
  return { name, tests: scenarios.map((scenario) => `test/journeys/${name}/${scenario}`), ...rest };
}

/** The parts of `npm run test:release`. */
export const releaseParts: readonly ReleasePart[] = [
  {
    name: "contracts",
    tests: [
      "test/contract/!(data-random|data-scripts|sequences|more-sequences|install)",
      "test/contract/*/*",
    ],
    folders: ["clients", "lab", "manifests", "parts", "spec"],
    sets: [...STORAGE, "monitoring"],
    parts: [
      ...API_SERVER,
      ...FLUX,
      ...MANIFESTS,
      ...["controller-manager", "scheduler", "proxy"].map((name) => `kube-${name}`),
      "alertmanager",
      "cert-manager",
      "cilium-chart",
      "helm",
      "kubectl",
      "kubelet",
      "local-path-provisioner",
      "pebble",
      "prometheus",
      "promtool",
      "restic",
      "talosctl",
      "terraform-provider-proxmox",
      "vip-warden",
    ],
    tools: [
      CHROMIUM,
      { name: "sqlite3", package: "sqlite3" },
      { name: "mkfs.xfs", package: "xfsprogs" },
      { name: "getfattr", package: "attr" },
      { name: "busybox", package: "busybox" },
      { name: "python3", package: "python3" },
    ],
  },
  {
    name: "simulation",
    tests: ["test/contract/{data-scripts,more-sequences}"],
    folders: ["cluster", "features"],
    parts: ["restic", "talosctl"],
  },
  defineJourney(
    "home",
    [
      "publish",
      "takeover",
      "platform",
      "apps",
      "volumes",
      "alerts",
      "maintenance",
      "rotate",
      "dashboard",
      "doctor",
    ],
    {
      cluster: "t-home",
      folders: [
        ...["examination", "platform", "secrets", "volumes"].map((name) => `cluster/${name}`),
        ...[
          "access",
          "alerts",
          "apps",
          "dashboard",
          "diff",
          "doctor",
          "health",
          "maintenance",
          "publish",
          "rotate",
          "secrets",
        ].map((name) => `features/${name}`),
      ],
      sets: [...STORAGE, "monitoring", "castle-metrics"],
      parts: ["metrics-server-chart", "restic", "talosctl"],
      tools: [CHROMIUM],
    },
  ),
  defineJourney(
    "data",
    [
      "backup",
      "claims",
      "restore",
      "replace",
      "rebuild",
      "twin",
      "drill",
      "selftest",
      "total-loss",
      "other-hardware",
    ],
    {
      cluster: "t-data",
      folders: [
        "cluster/backup",
        ...["backup", "rehearsal", "report", "reset", "restore", "selftest", "volumes"].map(
          (name) => `features/${name}`,
        ),
      ],
      sets: STORAGE,
      parts: ["local-path-provisioner", "restic", "talosctl"],
    },
  ),
  defineJourney("adopted", ["adopt", "backup", "extension", "replace", "leave"], {
    cluster: "t-adopt",
    folders: ["features/adopt"],
    sets: STORAGE,
    parts: ["restic", "talosctl"],
  }),
  defineJourney("nodes", ["up", "replace", "scale", "ghosts", "rolling-update", "upgrade"], {
    cluster: "t-nodes",
    folders: [
      ...["change", "config", "context", "hypervisor", "infrastructure", "node", "plan", "tools", "up"].map(
        (name) => `cluster/${name}`,
      ),
      ...["ghosts", "init", "lab", "nodes", "parts", "status", "up", "upgrade"].map(
        (name) => `features/${name}`,
      ),
    ],
    sets: [...BARE, "storage"],
    parts: MANIFESTS,
  }),
  defineJourney("tutorials", ["lab", "publish-a-site"], {
    folders: [],
    sets: STORAGE,
    parts: ["restic", "talosctl"],
  }),
  defineJourney("previous-release", ["take-over", "volumes", "lost-data"], {
    folders: [],
    sets: STORAGE,
    releases: ["2604a265", "d7571582"],
  }),
];

/** The parts that test these files, or contain them. All paths are from the repository's root. */
export function selectParts(changed: readonly string[]): readonly ReleasePart[] {
  const sources = changed.filter((file) => !file.endsWith(".test.ts"));
  return releaseParts.filter(
    ({ name, folders }) =>
      changed.some((file) =>
        [`test/journeys/${name}/`, `docs/${name}/`].some((folder) => file.startsWith(folder)),
      ) || sources.some((file) => folders.some((folder) => file.startsWith(`src/${folder}/`))),
  );
}
