import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import picomatch from "picomatch";
import type { LabReleases } from "../src/parts/catalogue.ts";
import type { PartSet } from "../src/parts/part.ts";
import type { ToolRequirement } from "../src/parts/tool-requirements.ts";
import type { Release } from "./fixtures/released-castle.ts";

/** Test files, and what they need. */
export interface Suite {
  readonly name: string;
  /** Globs of its files in the order of a run, from the repository's root and without `.test.ts`. */
  readonly tests: readonly string[];
  /** The cluster that its scenarios share. */
  readonly cluster?: string;
  /** The sets of parts that its labs need. */
  readonly sets?: readonly PartSet[];
  /** The parts that its tests use directly. */
  readonly parts?: readonly string[];
  /** The programs that its tests need besides those of a lab. */
  readonly tools?: readonly ToolRequirement[];
  /** Its tests also pass with official images. The other suites replace downloaded parts with compiled ones. */
  readonly acceptsDownloads?: boolean;
  /** The older versions of Talos and Kubernetes that its labs run. */
  readonly versions?: readonly LabReleases[];
  /** The releases of castle that it installs. */
  readonly releases?: readonly Release[];
}

export const ROOT = fileURLToPath(new URL("..", import.meta.url));

export const CHROMIUM = { name: "chromium", package: "chromium" };
export const BARE = ["machines"] as const;
export const PLATFORM = ["machines", "platform"] as const;
export const STORAGE = [...PLATFORM, "storage"] as const;

export const FLUX = ["source-controller", "kustomize-controller", "helm-controller"];
export const API_SERVER = ["etcd", "kube-apiserver"];

const allTests = ["src", "bench", "test"]
  .flatMap((folder) =>
    readdirSync(join(ROOT, folder), { encoding: "utf8", recursive: true }).map((file) => join(folder, file)),
  )
  .filter((file) => file.endsWith(".test.ts"))
  .toSorted();

/** @returns paths from the repository's root */
export function listTests({ tests }: Suite): readonly string[] {
  const files = tests.flatMap((glob) => {
    const matches = picomatch(`${glob}.test.ts`);
    return allTests.filter((file) => matches(file));
  });
  return [...new Set(files)];
}

/** The same suite with one of its files. */
export function selectFile(suite: Suite, file: string): Suite {
  return { ...suite, tests: [file.replace(/\.test\.ts$/, "")] };
}
