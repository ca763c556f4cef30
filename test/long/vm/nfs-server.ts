import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { enterNamespace } from "../../../src/lab/lan/namespace.ts";
import { poll } from "../../../src/support/poll.ts";

const PATH = "/share";

/** nfs-ganesha in a network namespace. It squashes root, and has no cache, so that a test can edit `folder`. */
export async function startNfsServer(namespace: string, address: string) {
  const home = await mkdtemp(join(tmpdir(), "castle-nfs-"));
  const [folder, config, log] = [join(home, "share"), join(home, "config"), join(home, "log")];
  await mkdir(folder);
  await writeFile(log, "");
  await writeFile(
    config,
    `NFS_CORE_PARAM { Bind_addr = ${address}; Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; Enable_UDP = false; }
NFS_KRB5 { Active_krb5 = false; }
NFSV4 { Graceless = true; UseGetpwnam = true; Only_Numeric_Owners = true; RecoveryRoot = "${home}/clients"; }
MDCACHE { Dir_Chunk = 0; }
EXPORT {
  Export_Id = 1; Path = "${folder}"; Pseudo = "${PATH}"; Protocols = 4; SecType = sys;
  Access_Type = RW; Squash = root_squash; Attr_Expiration_Time = 0;
  FSAL { Name = VFS; }
}
`,
  );
  const [enter, ...args] = enterNamespace(namespace);
  const flags = ["-F", "-f", config, "-L", log, "-p", join(home, "pid")];
  const server = execa(enter, [...args, "ganesha.nfsd", ...flags], { stdio: "ignore", reject: false });
  const stop = async () => {
    server.kill("SIGKILL");
    await server;
    await rm(home, { recursive: true });
  };
  let output = "";
  await poll(async () => (output = await readFile(log, "utf8")).includes("SERVER INITIALIZED") || undefined, {
    interval: 200,
    timeout: 60_000,
    onTimeout: () => new Error(`nfs-ganesha did not start:\n${output}`),
  }).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  return {
    folder,
    /** For a PersistentVolume. With `addr`, the kernel needs no mount.nfs, which the lab's kubelet lacks. */
    source: {
      nfs: { server: address, path: PATH },
      mountOptions: ["vers=4.1", `addr=${address}`, "hard", "actimeo=1"],
    },
    /** Connections stay open, and get no response. */
    pause: () => void server.kill("SIGSTOP"),
    resume: () => void server.kill("SIGCONT"),
    stop,
  };
}

export type NfsServer = Awaited<ReturnType<typeof startNfsServer>>;
