import type { LabReleases } from "../src/parts/catalogue.ts";
import type { PartSet } from "../src/parts/part.ts";
import type { ToolRequirement } from "../src/parts/tool-requirements.ts";
import type { Release } from "./fixtures/released-castle.ts";

export interface Suite {
  readonly name: string;
  /** Globs of its test files, from the repository's root and without `.test.ts`. */
  readonly tests: readonly string[];
  /** Globs of the code that it covers. Imports cannot tell this, because most tests run castle as a program. */
  readonly covers: readonly string[];
  /** The sets of parts that its labs need. */
  readonly sets?: readonly PartSet[];
  /** The parts that its tests use directly. */
  readonly parts?: readonly string[];
  /** The programs that its tests need besides those of a lab. */
  readonly tools?: readonly ToolRequirement[];
  /** Its tests also pass with official images. The other suites replace downloaded parts with compiled ones. */
  readonly acceptsDownloads?: boolean;
  /** The older versions of Talos and Kubernetes that its labs run. They are compiled before the first suite. */
  readonly versions?: readonly LabReleases[];
  /** The releases of castle that it installs. Their parts are compiled before the first suite. */
  readonly releases?: readonly Release[];
  /** `test:all` includes it only in a full run, or if a changed file selects it. */
  readonly onlyIfChanged?: boolean;
}

export const CHROMIUM = { name: "chromium", package: "chromium" };
export const BARE = ["machines"] as const;
export const PLATFORM = ["machines", "platform"] as const;
export const STORAGE = [...PLATFORM, "storage"] as const;

export const FLUX = ["source-controller", "kustomize-controller", "helm-controller"];
export const API_SERVER = ["etcd", "kube-apiserver"];
