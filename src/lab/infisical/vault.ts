import { randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import { dirname } from "node:path/posix";
import { z } from "zod";
import { ignoreMissingFile } from "../../support/errors/failure.ts";
import { createLimiter } from "../../support/limiter.ts";
import { writeFileAtomic } from "../../support/write-file.ts";

const secretShape = z.object({
  id: z.string(),
  environment: z.string(),
  path: z.string(),
  key: z.string(),
  value: z.string(),
  comment: z.string(),
  version: z.int(),
  createdAt: z.string(),
  updatedAt: z.string(),
});
export type VaultSecret = z.infer<typeof secretShape>;

const folderShape = z.object({
  id: z.string(),
  environment: z.string(),
  path: z.string(),
  createdAt: z.string(),
});
export type VaultFolder = z.infer<typeof folderShape>;

const stateShape = z.object({ folders: z.array(folderShape), secrets: z.array(secretShape) });

/** The location of a secret. */
export type VaultKey = Pick<VaultSecret, "environment" | "path" | "key">;

/** Folders and secrets of one project in a file of mode 0600, written before a change is answered. */
export class Vault {
  readonly #file: string;
  readonly #folders: VaultFolder[];
  #secrets: VaultSecret[];
  readonly #enqueue = createLimiter(1);

  private constructor(file: string, { folders, secrets }: z.infer<typeof stateShape>) {
    this.#file = file;
    this.#folders = folders;
    this.#secrets = secrets;
  }

  /** @throws Error if the file is not one of a vault's */
  static async open(file: string): Promise<Vault> {
    const text = (await readFile(file, "utf8").catch(ignoreMissingFile)) ?? '{"folders":[],"secrets":[]}';
    return new Vault(file, stateShape.parse(JSON.parse(text)));
  }

  hasFolder(environment: string, path: string): boolean {
    return path === "/" || this.#folder(environment, path) !== undefined;
  }

  /** The folders right below a path. */
  folders(environment: string, path: string): readonly VaultFolder[] {
    return this.#folders.filter(
      (folder) => folder.environment === environment && dirname(folder.path) === path,
    );
  }

  /** Creates the folder and its parents if they do not exist. */
  async makeFolder(environment: string, path: string): Promise<VaultFolder> {
    const parts = path.split("/").filter((part) => part !== "");
    for (const index of parts.keys()) {
      const above = `/${parts.slice(0, index + 1).join("/")}`;
      if (this.#folder(environment, above) !== undefined) continue;
      this.#folders.push({ id: randomUUID(), environment, path: above, createdAt: new Date().toISOString() });
    }
    await this.#write();
    const made = this.#folder(environment, path);
    if (made === undefined) throw new Error(`${path} was just made`);
    return made;
  }

  list(environment: string, path: string): readonly VaultSecret[] {
    return this.#secrets.filter((secret) => secret.environment === environment && secret.path === path);
  }

  find({ environment, path, key }: VaultKey): VaultSecret | undefined {
    return this.list(environment, path).find((secret) => secret.key === key);
  }

  async create(where: VaultKey, value: string, comment: string): Promise<VaultSecret> {
    const now = new Date().toISOString();
    const secret = { id: randomUUID(), ...where, value, comment, version: 1, createdAt: now, updatedAt: now };
    this.#secrets.push(secret);
    await this.#write();
    return secret;
  }

  async update(secret: VaultSecret, value: string, comment: string): Promise<VaultSecret> {
    const changed = {
      ...secret,
      value,
      comment,
      version: secret.version + 1,
      updatedAt: new Date().toISOString(),
    };
    this.#secrets = this.#secrets.map((one) => (one.id === secret.id ? changed : one));
    await this.#write();
    return changed;
  }

  async remove(secret: VaultSecret): Promise<void> {
    this.#secrets = this.#secrets.filter(({ id }) => id !== secret.id);
    await this.#write();
  }

  #folder(environment: string, path: string): VaultFolder | undefined {
    return this.#folders.find((folder) => folder.environment === environment && folder.path === path);
  }

  #write(): Promise<void> {
    const state = () => ({ folders: this.#folders, secrets: this.#secrets });
    return this.#enqueue(() => writeFileAtomic(this.#file, `${JSON.stringify(state(), undefined, 2)}\n`));
  }
}
