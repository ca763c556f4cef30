import type { Drill } from "../../../formats/backup/sidecars.ts";

/** What `castle health` and the dashboard know about the backups. */
export type BackupsExamination =
  | {
      readonly place: string;
      readonly newest: Date | undefined;
      /** The volumes that the newest backup could not read. */
      readonly lacks?: readonly string[] | undefined;
      /** The newest backup that was verified at all, if it failed. */
      readonly failed?: string | undefined;
      readonly proved: boolean;
      /** When a backup was last verified. */
      readonly provedAt?: Date | undefined;
      readonly drill?: Drill | undefined;
      /** Of the newest verified backup: how it was verified, and the claims whose data it does not have. */
      readonly verified?:
        | { readonly level: "cluster" | "data"; readonly lacks: readonly string[] }
        | undefined;
    }
  | { readonly unreachable: string };
