import type { Castle, CastleNode } from "../castle.ts";
import type { Path } from "../problem.ts";
import type { NodeConfig } from "./node-config.ts";

/** A setting that Talos, Helm and Proxmox accept, but with which a node or the cluster does not work. */
export interface Mistake {
  /** Stable, kebab-case. */
  readonly id: string;
  readonly message: string;
  readonly hint: string;
  /** It fails in any case, so it is an error instead of a warning. */
  readonly isCertain?: boolean;
  /** The flag or feature gate, if the mistake is that this version of Kubernetes no longer has it. */
  readonly removed?: string;
  /** Words that occur in the keys or the value of the setting in a patch. */
  readonly words?: readonly string[];
  /** Where castle.yaml may have the setting, the most specific first. */
  readonly paths?: readonly Path[];
}

/** What is wrong with one field of a configuration. */
export interface FieldProblem {
  readonly keys: readonly string[];
  /** The rest of a sentence that begins with the field. It quotes no value. */
  readonly text: string;
  readonly hint?: string | undefined;
}

export interface Subject {
  readonly castle: Castle;
  readonly node: CastleNode;
  readonly config: NodeConfig;
  /** A value for a message; *** if it may be a secret. */
  readonly quote: (value: unknown) => string;
}

/** A program on the node. */
export interface Component extends Subject {
  readonly name: string;
  readonly section: string;
  readonly version: string;
  readonly flags: ReadonlyMap<string, string>;
  /** The program may differ from the release that `version` names: it has its own image, or a newer Talos selects it. */
  readonly isVersionAssumed: boolean;
}
