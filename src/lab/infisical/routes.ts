import { randomUUID } from "node:crypto";
import { basename, dirname } from "node:path/posix";
import { z } from "zod";
import type { Authenticator } from "./authenticator.ts";
import { badRequest, databaseError, notFound } from "./api-error.ts";
import { Role } from "./role.ts";
import type { InfisicalSettings } from "./settings.ts";
import type { Vault, VaultFolder, VaultKey, VaultSecret } from "./vault.ts";

export interface InfisicalRequest {
  readonly method: string;
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly body: unknown;
  /** The Authorization header. */
  readonly authorization: string | undefined;
}

/** The environments that every new project of Infisical has, by their slugs. */
const ENVIRONMENTS: ReadonlyMap<string, string> = new Map([
  ["dev", "Development"],
  ["staging", "Staging"],
  ["prod", "Production"],
]);

const loginShape = z.object({ clientId: z.string(), clientSecret: z.string() });
const pathShape = z
  .string()
  .trim()
  .default("/")
  .transform((path) => (path.length > 1 ? path.replace(/\/+$/, "") : path));
const placeShape = z.object({ workspaceId: z.string(), environment: z.string(), secretPath: pathShape });
/** Infisical trims whitespace at both ends, except for one newline. */
const valueShape = z.string().transform((text) => `${text.trim()}${text.endsWith("\n") ? "\n" : ""}`);
const createShape = placeShape.extend({ secretValue: valueShape, secretComment: z.string().default("") });
const updateShape = placeShape.extend({
  secretValue: valueShape.optional(),
  secretComment: z.string().optional(),
});
const nameShape = z
  .string()
  .trim()
  .min(1)
  .regex(/^[^:/]+$/, "Secret name cannot contain colon or slash");
const folderShape = z.object({
  name: z.string().regex(/^[\w-]+$/, "Folder name can only contain letters, numbers, dashes, underscores"),
  path: pathShape,
  workspaceId: z.string(),
  environment: z.string(),
});
const foldersShape = z.object({ workspaceId: z.string(), environment: z.string(), path: pathShape });

/** One request by an authenticated identity. */
interface Call extends InfisicalRequest, InfisicalSettings {
  readonly role: Role;
}

/**
 * The part of Infisical's API that its SDK uses for universal auth, folders and secrets, with the checks in the order
 * in which the server makes them: an unknown environment and a missing folder get the same response where secrets are
 * listed.
 */
export class InfisicalRoutes {
  readonly #vault: Vault;
  readonly #authenticator: Authenticator;
  readonly #project: string;

  constructor(vault: Vault, authenticator: Authenticator, project: string) {
    this.#vault = vault;
    this.#authenticator = authenticator;
    this.#project = project;
  }

  /** @returns the body of a response with status 200 @throws ApiError, ZodError */
  async handle(request: InfisicalRequest, settings: InfisicalSettings): Promise<unknown> {
    const { method, path } = request;
    if (method === "GET" && path === "/api/status") return { date: new Date().toISOString(), message: "Ok" };
    if (method === "POST" && path === "/api/v1/auth/universal-auth/login") {
      // Infisical records a login in its database.
      if (settings.writes === "read-only") throw databaseError();
      return this.#authenticator.login(loginShape.parse(request.body), settings);
    }
    this.#authenticator.authorize(request.authorization, path.startsWith("/api/v3/secrets"), settings);
    const call: Call = { ...request, ...settings, role: new Role(settings.permissions) };
    if (method === "GET" && path.startsWith("/api/v1/workspace/")) return this.#workspace(path);
    if (path === "/api/v1/folders") return this.#folders(call);
    if (method === "GET" && path === "/api/v3/secrets/raw") return this.#list(call);
    const name = /^\/api\/v3\/secrets\/raw\/([^/]+)$/.exec(path)?.[1];
    if (name === undefined) throw notFound(`Route ${method}:${path} not found`);
    return this.#secret(call, nameShape.parse(decodeURIComponent(name)));
  }

  #workspace(path: string) {
    const id = path.slice("/api/v1/workspace/".length);
    this.#assertProject(id);
    return {
      workspace: { id, environments: [...ENVIRONMENTS].map(([slug, name]) => ({ id: slug, slug, name })) },
    };
  }

  async #folders({ method, body, query, role, writes }: Call) {
    if (method === "GET") {
      const { workspaceId, environment, path } = foldersShape.parse(query);
      this.#assertProject(workspaceId);
      if (!ENVIRONMENTS.has(environment)) throw notFound(`Environment with slug '${environment}' not found`);
      return { folders: this.#vault.folders(environment, path).map(folderDocument) };
    }
    if (method !== "POST") throw notFound(`Route ${method}:/api/v1/folders not found`);
    const { name, path, workspaceId, environment } = folderShape.parse(body);
    this.#assertProject(workspaceId);
    // The permission is needed on the parent folder, not on the new folder.
    role.assertCan("create", "secret-folders", { environment, secretPath: path });
    if (!ENVIRONMENTS.has(environment)) {
      throw notFound(`Environment with slug '${environment}' in project with ID '${workspaceId}' not found`);
    }
    if (writes === "fail" || writes === "read-only") throw databaseError();
    const whole = `${path === "/" ? "" : path}/${name}`;
    if (this.#hasFolder(environment, whole))
      throw badRequest(`Folder '${name}' already exists in path '${path}'`);
    return { folder: folderDocument(await this.#vault.makeFolder(environment, whole)) };
  }

  #list({ query, role }: Call) {
    const { workspaceId, environment, secretPath } = placeShape.parse(query);
    this.#assertProject(workspaceId);
    role.assertCan("describeSecret", "secrets");
    if (!this.#hasFolder(environment, secretPath)) {
      throw notFound(
        `Folder with path '${secretPath}' in environment '${environment}' was not found. Please ensure the environment slug and secret path is correct.`,
      );
    }
    // Secrets that the role may not see are left out silently.
    if (!role.can("describeSecret", "secrets", { environment, secretPath })) {
      return { secrets: [], imports: [] };
    }
    const secrets = this.#vault.list(environment, secretPath);
    const isHidden = query["viewSecretValue"] === "false";
    if (secrets.length > 0 && !isHidden) {
      role.assertCan("readValue", "secrets", { environment, secretPath });
    }
    return { secrets: secrets.map((secret) => this.#document(secret, isHidden)), imports: [] };
  }

  async #secret(
    { method, query, body, role, writes, enforceCapitalization, duplicateStatus }: Call,
    key: string,
  ) {
    const { workspaceId, environment, secretPath } = placeShape.parse(method === "GET" ? query : body);
    this.#assertProject(workspaceId);
    if (!this.#hasFolder(environment, secretPath)) {
      throw notFound(`Folder with path '${secretPath}' in environment with slug '${environment}' not found`);
    }
    const where: VaultKey = { environment, path: secretPath, key };
    const place = { environment, secretPath };
    const found = this.#vault.find(where);
    if (method === "POST") {
      if (enforceCapitalization && key !== key.toUpperCase())
        throw badRequest("Secret name must be in UPPERCASE, because the project enforces capitalization");
      if (found !== undefined && duplicateStatus === 500) throw databaseError();
      if (found !== undefined) {
        throw badRequest(
          `Secret '${key}' already exists in path '${secretPath}' of environment '${environment}'`,
        );
      }
      role.assertCan("create", "secrets", place);
      if (writes !== "work") return rejectWrite(writes);
      const { secretValue, secretComment } = createShape.parse(body);
      return { secret: this.#document(await this.#vault.create(where, secretValue, secretComment)) };
    }
    if (found === undefined) throw notFound(`Secret with name ${key} not found`);
    switch (method) {
      case "GET":
        role.assertCan("describeSecret", "secrets", place);
        role.assertCan("readValue", "secrets", place);
        return { secret: this.#document(found, query["viewSecretValue"] === "false") };
      case "PATCH": {
        role.assertCan("edit", "secrets", place);
        if (writes !== "work") return rejectWrite(writes);
        const { secretValue = found.value, secretComment = found.comment } = updateShape.parse(body);
        return { secret: this.#document(await this.#vault.update(found, secretValue, secretComment)) };
      }
      case "DELETE":
        role.assertCan("delete", "secrets", place);
        if (writes !== "work") return rejectWrite(writes);
        await this.#vault.remove(found);
        return { secret: this.#document(found) };
      default:
        throw notFound(`Route ${method}:/api/v3/secrets/raw/${key} not found`);
    }
  }

  #hasFolder(environment: string, path: string): boolean {
    return ENVIRONMENTS.has(environment) && this.#vault.hasFolder(environment, path);
  }

  #assertProject(id: string): void {
    if (!z.guid().safeParse(id).success) throw badRequest("Project not found during bot lookup.");
    if (id !== this.#project) throw notFound(`Project with ID '${id}' not found`);
  }

  #document(secret: VaultSecret, hidden = false) {
    const { id, key, value, path, environment, comment, version, createdAt, updatedAt } = secret;
    return {
      id,
      _id: id,
      workspace: this.#project,
      environment,
      version,
      type: "shared",
      secretKey: key,
      secretValue: hidden ? "<hidden-by-infisical>" : value,
      secretValueHidden: hidden,
      secretComment: comment,
      secretPath: path,
      createdAt,
      updatedAt,
      isRotatedSecret: false,
      tags: [],
    };
  }
}

function folderDocument({ id, environment, path, createdAt }: VaultFolder) {
  const [parentId, name] = [dirname(path), basename(path)];
  return {
    id,
    name,
    path,
    envId: environment,
    parentId,
    isReserved: false,
    createdAt,
    updatedAt: createdAt,
    version: 1,
  };
}

/** Nothing was written: the database fails, or the change needs an approval first. */
function rejectWrite(writes: InfisicalSettings["writes"]) {
  if (writes !== "approval") throw databaseError();
  const id = randomUUID();
  return { approval: { id, slug: id.slice(0, 8), status: "open", hasMerged: false } };
}
