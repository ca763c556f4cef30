import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import type { Report } from "../../support/journal/step.ts";
import { type LabFolders, labFolders } from "../../lab/folders.ts";
import type { ShownPlan } from "../infrastructure/effects.ts";
import type { SshKeys } from "../../formats/secrets/backup-access.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Secret } from "../../support/secret.ts";
import { sha256 } from "../../support/sha256.ts";

/** The machine and the process that castle runs in. Nothing below src/cli reads environment, arguments, streams or clock. */
export interface HostContext {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Aborted by SIGINT, SIGTERM, or SIGHUP. A further SIGINT or SIGTERM exits immediately. */
  readonly signal: AbortSignal;
  readonly now: () => Date;
  /** Absolute path of bin/castle.js, for the lab's own processes. */
  readonly executable: string;
  /** Absolute path of the Node.js that runs castle. */
  readonly node: string;
  /** The arguments of `executable`, including the flags from the environment. */
  readonly args?: readonly string[];
  readonly uid: number;
  /** Hosts of registries that use plain HTTP, from --insecure-registry. */
  readonly insecureRegistries?: readonly string[];
  /** Minor releases such as talos-1.15, from --allow-untested. */
  readonly allowedUntested?: readonly string[];
  /** From --accept-data-loss. Undefined: the command has no such flag. */
  readonly acceptsDataLoss?: boolean | undefined;
  /** For an SFTP server, instead of those in the secret store. */
  readonly sshKeys?: Partial<SshKeys>;
  /** Asks the user a yes-or-no question. Undefined without a terminal. */
  readonly ask?: ((question: string) => Promise<boolean>) | undefined;
  /** Shows the user instructions that are no part of the result. Undefined without a terminal. */
  readonly tell?: ((text: string) => void) | undefined;
  /** Receives each plan of a change; the last one belongs in the output. */
  readonly showPlan?: (plan: ShownPlan) => void;
  /** Receives the progress and the warnings of the command. */
  readonly report: Report;
}

export interface SpecFile {
  readonly castle: Castle;
  readonly path: string;
  /** The file's text, with its own line endings and byte order mark. */
  readonly text: string;
  /** Contains `.castle/` and the encrypted secrets. */
  readonly folder: string;
  /** Why a new lab does not get the newest versions. */
  readonly versionNotice?: string;
}

/** All that an operation on a cluster needs: built once, from the flags of the command line. */
export interface CastleContext extends HostContext, SpecFile {
  /** From `openUrgentStore`. A change uses it instead of the store of the spec. */
  readonly urgentStore?: SecretStore;
  /** The secrets of the backup that is being restored, and the name of the hypervisor that it was taken on. */
  readonly restored?: { readonly secrets: ReadonlyMap<string, Secret>; readonly hypervisor: string };
  /** It exists only during this command, so its secrets get no history. */
  readonly isTemporary?: boolean;
}

export interface UserPaths {
  readonly parts: string;
  /** One folder for each lab. */
  readonly labs: string;
  /** One folder for each cluster name, with all versions of its secret store. */
  readonly secrets: string;
  /** One folder for each cluster name: the location of its backups, unless castle.yaml has `backup.to`. */
  readonly backups: string;
  /** The age identity that decrypts secrets. */
  readonly identity: string;
  /** castle's own installation: `parts/` with the pinned modules is in it. */
  readonly installation: string;
}

/** Files that belong to a user or a machine rather than to one cluster (XDG base directories). */
export function resolvePaths({ env, executable }: Pick<HostContext, "env" | "executable">): UserPaths {
  const home = env["HOME"] ?? homedir();
  const state = join(env["XDG_STATE_HOME"] || join(home, ".local", "state"), "castle");
  return {
    parts: env["CASTLE_PARTS"] ?? join(env["XDG_CACHE_HOME"] ?? join(home, ".cache"), "castle", "parts"),
    labs: env["CASTLE_LABS"] ?? join(state, "labs"),
    secrets: join(state, "secrets"),
    backups: resolve(home, env["XDG_DATA_HOME"] || join(".local", "share"), "castle", "backups"),
    identity: join(env["XDG_CONFIG_HOME"] ?? join(home, ".config"), "castle", "identity"),
    installation: dirname(dirname(executable)),
  };
}

/** Identifies this build of castle. The bundle's entry file references all other files by content hash. */
export async function identifyProgram(context: Pick<HostContext, "env" | "executable">): Promise<string> {
  return sha256(await readFile(join(resolvePaths(context).installation, "dist", "main.js")));
}

/** Layers, base images and resized pictures of earlier releases, and clones of the manifests. Safe to delete at any time. */
export function publishCacheFolder(context: HostContext): string {
  return join(resolvePaths(context).parts, "..", "publish");
}

export function labFoldersFor(context: Pick<HostContext, "env" | "executable">, lab: string): LabFolders {
  return labFolders(resolvePaths(context).labs, lab);
}
