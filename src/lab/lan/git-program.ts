import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { AgentOptions } from "./agent.ts";
import type { Program } from "./supervised-process.ts";

export interface GitProgramOptions {
  /** Command that runs an agent with the options that are added. */
  readonly agent: readonly [string, ...string[]];
  readonly host: string;
  readonly port: number;
  /** Folder in the lab's state for repositories and login. */
  readonly folder: string;
}

export interface GitLogin {
  readonly username: string;
  readonly token: string;
}

/** The logins of the Git server and their rights. */
export interface GitLogins {
  /** For all repositories but those under sources/. */
  readonly castle: GitLogin;
  /** Only for the sites' source repositories. */
  readonly author: GitLogin;
}

/** Returns the Git server's command. It is a separate process, so a large push does not slow other LAN connections. */
export async function prepareGitProgram(
  options: GitProgramOptions,
): Promise<Program & { readonly logins: GitLogins }> {
  const { folder, host, port } = options;
  const login = join(folder, "login");
  const agentOptions: AgentOptions = {
    git: { host, port, login, repositories: join(folder, "repositories") },
  };
  return {
    name: "git",
    command: [...options.agent, JSON.stringify(agentOptions)],
    logins: await ensureLogins(login),
  };
}

/** Each lab has its own tokens, stored with the repositories. During a rotation, a third line has the previous one. */
async function ensureLogins(file: string, rotation?: "add" | "drop"): Promise<GitLogins> {
  const kept = (await readFile(file, "utf8").catch(() => "")).split("\n");
  let [castle = newLogin("castle"), author = newLogin("author"), previous] = kept.map(loginOf);
  if (rotation === "add" && previous === undefined) [castle, previous] = [newLogin("castle"), castle];
  const lines = previous === undefined || rotation === "drop" ? [castle, author] : [castle, author, previous];
  const text = lines.map(({ username, token }) => `${username}:${token}\n`).join("");
  if (text !== kept.join("\n")) await writeFileAtomic(file, text);
  return { castle, author };
}

/** @returns the current login of the cluster */
export async function rotateLogin(folder: string, step: "add" | "drop"): Promise<GitLogin> {
  return (await ensureLogins(join(folder, "login"), step)).castle;
}

function loginOf(line = ""): GitLogin | undefined {
  const { username, token } = /^(?<username>[^:\n]+):(?<token>\S+)$/.exec(line)?.groups ?? {};
  return username === undefined || token === undefined ? undefined : { username, token };
}

function newLogin(username: string): GitLogin {
  return { username, token: randomBytes(24).toString("base64url") };
}
