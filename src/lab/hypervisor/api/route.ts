import type { Access } from "./access.ts";
import type { Input } from "./input.ts";
import type { Privilege } from "./privilege.ts";

type Method = "GET" | "POST" | "PUT" | "DELETE";

export interface Call {
  /** Decoded values of the route's placeholders. */
  readonly path: (name: string) => string;
  /** The body of a POST or PUT and the query, as one set of texts. */
  readonly input: Input;
  /** The token's id, for the tasks' records. */
  readonly user: string;
  readonly access: Access;
}

/** Refuses a call before its parameters are looked at. @throws ApiError 403 */
type PermissionCheck = (access: Access, path: Call["path"]) => void;

export interface Route {
  readonly method: Method;
  /** Relative to /api2/json/. `:name` matches one segment, and a trailing `:name+` matches the rest. */
  readonly path: string;
  /** Omitted if any valid token may call the route and the response is filtered by its privileges. */
  readonly permission?: PermissionCheck;
  readonly handle: (call: Call) => unknown;
}

export interface RouteMatch {
  readonly route: Route;
  readonly values: ReadonlyMap<string, string>;
}

/**
 * Finds the route of a path whose segments are already decoded. Splitting comes before decoding: a volume id holds
 * an encoded slash that must not become a separator.
 */
export function matchRoute(
  routes: readonly Route[],
  method: string,
  segments: readonly string[],
): RouteMatch | undefined {
  for (const route of routes) {
    const values = matchPath(route.path, segments);
    if (values !== undefined && route.method === method) return { route, values };
  }
  return undefined;
}

function matchPath(pattern: string, segments: readonly string[]): ReadonlyMap<string, string> | undefined {
  const values = new Map<string, string>();
  const expected = pattern.split("/");
  for (const [index, part] of expected.entries()) {
    const segment = segments[index];
    if (segment === undefined) return undefined;
    if (part.startsWith(":") && part.endsWith("+")) {
      values.set(part.slice(1, -1), segments.slice(index).join("/"));
      return values;
    }
    if (part.startsWith(":")) values.set(part.slice(1), segment);
    else if (part !== segment) return undefined;
  }
  return segments.length === expected.length ? values : undefined;
}

export function onMachine(...wanted: readonly Privilege[]): PermissionCheck {
  return (access, path) => access.assertAllows(`/vms/${path("vmid")}`, ...wanted);
}

export function onHost(...wanted: readonly Privilege[]): PermissionCheck {
  return (access, path) => access.assertAllows(`/nodes/${path("host")}`, ...wanted);
}

/** Any one of the privileges is enough. */
export function onStorage(...wanted: readonly Privilege[]): PermissionCheck {
  return (access, path) => access.assertAllowsAny(`/storage/${path("storage")}`, ...wanted);
}
