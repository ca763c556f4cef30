import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { lanNamespace } from "../../src/lab/namespaces.ts";
import { run, type RunResult } from "../../src/support/run.ts";
import { releasedShape } from "./blog-castle.ts";
import type { CastleCommand } from "./castle-command.ts";

const EXECUTABLE = fileURLToPath(new URL("../../bin/castle.js", import.meta.url));
const SELF_SIGNED = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2".split(" ");

/** There is no castle.yaml that would know what a browser on this machine opens. */
const ownerReceiptShape = releasedShape.omit({ url: true });

interface OwnedSite {
  readonly name: string;
  readonly host: string;
  readonly source: string;
  /** In a registry on the lab's network that uses plain HTTP. */
  readonly image: string;
  /** Folder of its manifests in the cluster's repository. */
  readonly path: string;
  readonly ingress: string;
}

/**
 * A user at another machine of the lab's network, with a file of sites, logins, a kubeconfig, the site's name in DNS,
 * and a self-signed certificate for it.
 */
export class SiteOwner {
  /** PEM files. */
  readonly key: string;
  readonly cert: string;
  readonly #lab: string;
  readonly #folder: string;
  readonly #registry: string;

  private constructor(lab: string, folder: string, registry: string) {
    this.key = join(folder, "key.pem");
    this.cert = join(folder, "cert.pem");
    this.#lab = lab;
    this.#folder = folder;
    this.#registry = registry;
  }

  /** @param folder the user's home @param auths the registry logins, as in Docker's config.json */
  static async create(
    castle: CastleCommand,
    folder: string,
    site: OwnedSite,
    auths = {},
  ): Promise<SiteOwner> {
    const { name, host, source, image, path, ingress } = site;
    const owner = new SiteOwner(castle.name, folder, image.slice(0, image.indexOf("/")));
    const { git } = (await castle.lab()).descriptor.lan;
    if (git === undefined) throw new Error("the lab has no Git server");
    const repository = `${git.inside}/${castle.name}.git`;
    const write = (file: string, text: string) => writeFile(join(folder, file), text, { mode: 0o600 });
    await write(
      "known",
      `http://${git.username}:${git.token}@${new URL(repository).host.replace(":", "%3a")}\n`,
    );
    await mkdir(join(folder, "git"));
    await write("git/config", `[credential]\n\thelper = store --file='${join(folder, "known")}'\n`);
    await write("auth.json", JSON.stringify({ auths }));
    await write("kubeconfig", await castle.run("kubeconfig", "--lan"));
    await write("hosts", `127.0.0.1 localhost\n${ingress} ${host}\n`);
    const named = ["-subj", `/CN=${host}`, "-addext", `subjectAltName=DNS:${host}`];
    await run("openssl", [...SELF_SIGNED, ...named, "-keyout", owner.key, "-out", owner.cert]);
    await write(
      "site.yaml",
      `gitops: { repository: "${repository}", branch: main, path: ${path} }
sites:
  - { name: ${name}, host: ${host}, source: "${source}", image: "${image}" }
`,
    );
    return owner;
  }

  /** Runs castle. @param accept exit codes besides 0 that do not throw */
  castle(args: readonly string[], accept: readonly number[] = []): Promise<RunResult> {
    const folder = this.#folder;
    const hosts = `mount --bind '${join(folder, "hosts")}' /etc/hosts && exec "$@"`;
    const command = [execPath, EXECUTABLE, ...args, "-f", "site.yaml", "--insecure-registry", this.#registry];
    return run(
      "nsenter",
      [`--net=/run/netns/${lanNamespace(this.#lab)}`, "unshare", "-m", "sh", "-c", hosts, "sh", ...command],
      {
        cwd: folder,
        timeout: 300_000,
        accept,
        env: {
          XDG_CONFIG_HOME: folder,
          REGISTRY_AUTH_FILE: join(folder, "auth.json"),
          KUBECONFIG: join(folder, "kubeconfig"),
          NODE_EXTRA_CA_CERTS: this.cert,
        },
      },
    );
  }

  /** @returns the receipt of a release that is live */
  async release(command: "publish" | "rollback") {
    return ownerReceiptShape.parse(JSON.parse((await this.castle([command, "-o", "json"])).stdout));
  }
}
