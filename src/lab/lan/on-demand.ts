import { join } from "node:path";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Report } from "../../support/journal/step.ts";
import { createLimiter } from "../../support/limiter.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { OperationRequest, OperationResponse } from "../daemon/control-protocol.ts";
import type { LabAcme, LabGit } from "../descriptor.ts";
import { type AcmeOptions, prepareAcmeProgram, fetchAcmeRoots, addRoots } from "./acme-server.ts";
import { dialLan, isAccepting } from "./dial.ts";
import type { Forwards } from "./forwards.ts";
import { prepareGitProgram, rotateLogin } from "./git-program.ts";
import type { Processes } from "./processes.ts";
import { tryReadJson } from "../../support/json.ts";

export interface OnDemandOptions {
  readonly host: string;
  readonly namespace: string;
  /** The agent's unix socket. */
  readonly socket: string;
  readonly state: string;
  readonly run: string;
  readonly agent: readonly [string, ...string[]];
  readonly processes: Processes;
  readonly forwards: Forwards;
  readonly report?: Report | undefined;
}

export type RequestedServices = OperationRequest<"services">;

export type ServiceEndpoints = OperationResponse<"services">;

const GIT_PORT = 3080;
const ACME_PORT = 14_000;
const ACME_MANAGEMENT_PORT = 15_000;

const savedShape = z.object({ git: z.boolean().default(false), acme: z.string().optional() });
type SavedServices = z.infer<typeof savedShape>;

/**
 * Services that the LAN has only in labs that need them: Git and ACME. Once started, they come back with every daemon.
 */
export class OnDemandServices {
  readonly #options: OnDemandOptions;
  #endpoints: ServiceEndpoints = {};
  readonly #enqueue = createLimiter(1);

  constructor(options: OnDemandOptions) {
    this.#options = options;
  }

  get endpoints(): ServiceEndpoints {
    return this.#endpoints;
  }

  /**
   * Starts the services that were running under an earlier daemon. One that does not start causes a warning, and the
   * lab still comes up.
   */
  async resume(): Promise<void> {
    const saved = await this.#read();
    for (const wanted of [{ git: saved.git }, { acme: saved.acme !== undefined }]) {
      await this.ensure(wanted).catch((error: unknown) => {
        this.#options.report?.({
          type: "warning",
          message: error instanceof Error ? error.message : String(error),
          hint: "castle up",
        });
      });
    }
  }

  /** @throws CastleError lan/service-failed, command/missing, command/failed */
  async ensure(wanted: RequestedServices): Promise<ServiceEndpoints> {
    return this.#enqueue(() => this.#start(wanted));
  }

  async #start({
    git = false,
    gitToken,
    acme = false,
    pebble,
    roots,
  }: RequestedServices): Promise<ServiceEndpoints> {
    const saved = await this.#read();
    if (git && this.#endpoints.git === undefined) {
      this.#endpoints = { ...this.#endpoints, git: await this.#startGit() };
      saved.git = true;
      await this.#write(saved);
    }
    if (gitToken !== undefined && this.#endpoints.git !== undefined) {
      const login = await rotateLogin(join(this.#options.state, "git"), gitToken);
      this.#endpoints = { ...this.#endpoints, git: { ...this.#endpoints.git, ...login } };
    }
    if (acme && this.#endpoints.acme === undefined) {
      const program = pebble ?? saved.acme;
      if (program === undefined) {
        throw new CastleError("lan/service-failed", {
          message: "the lab's ACME server cannot start: the path of its program is unknown",
          hint: "castle parts",
        });
      }
      this.#endpoints = { ...this.#endpoints, acme: await this.#startAcme(program) };
      saved.acme = program;
      await this.#write(saved);
    }
    const { acme: server } = this.#endpoints;
    if (roots !== undefined && server !== undefined) {
      const known = await addRoots(this.#acmeFolder, server.roots, roots);
      this.#endpoints = { ...this.#endpoints, acme: { ...server, roots: known } };
    }
    return this.#endpoints;
  }

  async #startGit(): Promise<LabGit> {
    const { host, namespace, state, agent, processes, forwards } = this.#options;
    const folder = join(state, "git");
    const { logins, ...program } = await prepareGitProgram({ agent, host, port: GIT_PORT, folder });
    const supervised = await processes.start({ ...program, namespace });
    await supervised.ready(() => isAccepting(this.#options.socket, host, GIT_PORT));
    const { port } = await forwards.forward("git", [{ address: host, port: GIT_PORT }]);
    return {
      inside: `http://${host}:${GIT_PORT}`,
      outside: `http://127.0.0.1:${port}`,
      ...logins.castle,
      author: logins.author,
    };
  }

  async #startAcme(program: string): Promise<LabAcme> {
    const { host, namespace, socket, state, run, processes } = this.#options;
    const options: AcmeOptions = {
      program,
      host,
      port: ACME_PORT,
      management: ACME_MANAGEMENT_PORT,
      dns: `${host}:53`,
      folder: this.#acmeFolder,
      run,
    };
    const { certificate, ...command } = await prepareAcmeProgram(options);
    const supervised = await processes.start({ ...command, namespace });
    const dial = () => dialLan(socket, host, ACME_MANAGEMENT_PORT, { timeout: 1_000 });
    let roots = "";
    await supervised.ready(async () => {
      if (!(await isAccepting(socket, host, ACME_PORT))) return false;
      roots = await fetchAcmeRoots(options, certificate, dial).catch(() => "");
      return roots !== "";
    });
    return {
      directory: `https://${host}:${ACME_PORT}/dir`,
      certificate,
      roots,
      log: join(state, "logs", "acme.log"),
    };
  }

  async #read(): Promise<SavedServices> {
    // If the saved file is broken, the services stay off until the next request, and the lab still comes up.
    return savedShape.catch({ git: false }).parse(await tryReadJson(this.#file));
  }

  #write(saved: SavedServices): Promise<void> {
    return writeFileAtomic(this.#file, `${JSON.stringify(saved, undefined, 2)}\n`);
  }

  get #acmeFolder(): string {
    return join(this.#options.state, "acme");
  }

  get #file(): string {
    return join(this.#options.state, "services.json");
  }
}
