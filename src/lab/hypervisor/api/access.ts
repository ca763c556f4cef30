import { ApiError } from "./api-error.ts";
import { type Privilege, privileges } from "./privilege.ts";

/** Privileges by the path on which they were granted, for example `/` or `/storage/local`. */
export type Grants = Record<string, readonly string[]>;

/** The resource pool of each machine that is in one, by the machine's path. */
export type PoolMembers = ReadonlyMap<string, string>;

/** Paths that `access/permissions` lists whether or not something was granted on them. */
const TOP_PATHS = ["/", "/access", "/access/groups", "/nodes", "/pool", "/sdn", "/storage", "/vms"];

/**
 * The token's privileges by path. Subpaths inherit a grant unless they have their own, which replaces the inherited
 * one. A machine also has the privileges on its pool.
 */
export class Access {
  readonly #grants: Grants;
  readonly #members: PoolMembers;

  /** @param grants undefined: everything everywhere */
  constructor(members: PoolMembers, grants: Grants = { "/": privileges }) {
    this.#grants = grants;
    this.#members = members;
  }

  /** The privileges for most checks of a machine that is about to be created in this pool. */
  assumeMember(vmid: number, pool: string | undefined): Access {
    return pool === undefined ? this : new Access(new Map([[`/vms/${vmid}`, pool]]), this.#grants);
  }

  privilegesAt(path: string): ReadonlySet<string> {
    const pool = this.#members.get(path);
    return new Set([...this.#inherit(path), ...(pool === undefined ? [] : this.#inherit(`/pool/${pool}`))]);
  }

  #inherit(path: string): readonly string[] {
    for (let at = path; ; at = at.slice(0, at.lastIndexOf("/")) || "/") {
      const granted = this.#grants[at];
      if (granted !== undefined) return granted;
      if (at === "/") return [];
    }
  }

  allows(path: string, ...wanted: readonly Privilege[]): boolean {
    const privilegesAt = this.privilegesAt(path);
    return wanted.every((privilege) => privilegesAt.has(privilege));
  }

  allowsAny(path: string, ...wanted: readonly Privilege[]): boolean {
    const privilegesAt = this.privilegesAt(path);
    return wanted.some((privilege) => privilegesAt.has(privilege));
  }

  /** @throws ApiError 403 with the first privilege that is missing. */
  assertAllows(path: string, ...wanted: readonly Privilege[]): void {
    const missing = wanted.find((privilege) => !this.allows(path, privilege));
    if (missing !== undefined) throw forbidden(`${path}, ${missing}`);
  }

  /** @throws ApiError 403 with all privileges of which one would do. */
  assertAllowsAny(path: string, ...wanted: readonly Privilege[]): void {
    if (!this.allowsAny(path, ...wanted)) throw forbidden(`${path}, ${wanted.join("|")}`);
  }

  /** Paths with what the token holds there, as `access/permissions` shows them. */
  effective(onlyPath?: string): Readonly<Record<string, Readonly<Record<string, number>>>> {
    const paths =
      onlyPath === undefined
        ? new Set([...TOP_PATHS, ...Object.keys(this.#grants), ...this.#members.keys()])
        : [onlyPath];
    const rows = [...paths].map((path) => [path, [...this.privilegesAt(path)]] as const);
    return Object.fromEntries(
      rows
        .filter(([, privilegesAt]) => privilegesAt.length > 0 || onlyPath !== undefined)
        // 1 means that the privilege holds below the path as well. One that comes only from a pool has 0.
        .map(([path, privilegesAt]) => [
          path,
          Object.fromEntries(privilegesAt.map((name) => [name, Number(this.#inherit(path).includes(name))])),
        ]),
    );
  }
}

/** @param reason what is missing, where Proxmox says it */
export function forbidden(reason?: string): ApiError {
  return new ApiError(403, `Permission check failed${reason === undefined ? "" : ` (${reason})`}`);
}
