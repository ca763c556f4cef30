import type { Effect } from "../../../cluster/infrastructure/effects.ts";

/** Data that a restore may destroy. castle refuses, unless the owner passes --accept-data-loss. */
export interface Risk {
  readonly message: string;
  /** How to avoid it. */
  readonly hint: string;
  /** Completes "add --accept-data-loss to …". */
  readonly otherwise: string;
  readonly effects?: readonly Effect[];
}

export const NEWER_BACKUP = "if the Kubernetes API still responds, take a new backup and restore that one";

export const COPY = "castle talosctl -- -n NODE copy PATH FOLDER";
