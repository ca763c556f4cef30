import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { z } from "zod";
import type { CastleCommand } from "./castle-command.ts";
import { cloneManifests, componentOverride, type PersonGit } from "./person-git.ts";

export const reconciledShape = z.object({
  kind: z.literal("Reconciled"),
  revision: z.string(),
  components: z.array(z.string()),
  unconcerned: z.array(z.string()),
});

/** A user's clone of the castle's repository; it is removed with the castle. */
export class ManifestsClone {
  readonly #folder: string;
  readonly #git: PersonGit;

  private constructor(folder: string, git: PersonGit) {
    this.#folder = folder;
    this.#git = git;
  }

  static async open(castle: CastleCommand): Promise<ManifestsClone> {
    const folder = await mkdtemp(join(castle.folder, "manifests-"));
    return new ManifestsClone(folder, await cloneManifests(await castle.lab(), castle.name, folder));
  }

  /** A file at the tip of the branch. */
  async read(path: string): Promise<string> {
    await this.#git("pull", "-q", "--rebase", "origin", "main");
    return readFile(join(this.#folder, path), "utf8");
  }

  /** Creates a branch at the clone's present commit. */
  async pushBranch(name: string): Promise<void> {
    await this.#git("push", "-q", "origin", `HEAD:refs/heads/${name}`);
  }

  /** Commits one file and pushes. @returns the commit */
  push(path: string, content: string): Promise<string> {
    return this.pushFiles({ [path]: content });
  }

  /** @param files path → content; undefined removes the file or folder */
  async pushFiles(files: Readonly<Record<string, string | undefined>>): Promise<string> {
    await this.#git("pull", "-q", "--rebase", "origin", "main");
    for (const [path, content] of Object.entries(files)) {
      const file = join(this.#folder, path);
      await mkdir(dirname(file), { recursive: true });
      await (content === undefined ? rm(file, { recursive: true }) : writeFile(file, content));
    }
    await this.#git("add", "-A");
    await this.#git("commit", "-q", "-m", Object.keys(files).join(", "));
    await this.#git("push", "-q", "origin", "HEAD:main");
    return this.#git("rev-parse", "HEAD");
  }
}

/** An override of the component `sites`. */
export function overrideReplicas(replicas: number): string {
  return componentOverride(
    { kind: "Deployment", name: "web" },
    `{ op: replace, path: /spec/replicas, value: ${replicas} }`,
  );
}

export async function readReplicas(castle: CastleCommand): Promise<number> {
  return Number(
    await castle.kubectl("-n", "site-blog", "get", "deployment/web", "-o", "jsonpath={.spec.replicas}"),
  );
}
