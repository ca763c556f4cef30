import { readFile } from "node:fs/promises";
import { execa } from "execa";
import { describe, expect, it } from "vitest";
import { missingPrivileges, OWN_USER_LINES, pveumLines, ROLE_PRIVILEGES } from "./privileges.ts";

const required = [{ path: "/storage/local", privileges: ["Datastore.Audit", "Datastore.AllocateTemplate"] }];

describe("missingPrivileges", () => {
  it("counts privileges that a parent path propagates", () => {
    const permissions = { "/": { "Datastore.Audit": 1, "Datastore.AllocateTemplate": 1 } };
    expect(missingPrivileges(permissions, required)).toEqual([]);
  });

  it("does not count privileges that a parent path does not propagate", () => {
    const permissions = { "/storage": { "Datastore.Audit": 1, "Datastore.AllocateTemplate": 0 } };
    expect(missingPrivileges(permissions, required)).toEqual([
      { path: "/storage/local", privileges: ["Datastore.AllocateTemplate"] },
    ]);
  });

  it("uses the privileges of the most specific path, as Proxmox does", () => {
    const permissions = {
      "/": { "Datastore.Audit": 1, "Datastore.AllocateTemplate": 1 },
      "/storage/local": { "Datastore.Audit": 0 },
    };
    expect(missingPrivileges(permissions, required)[0]?.privileges).toEqual(["Datastore.AllocateTemplate"]);
  });

  it("accepts an alternative privilege instead of the required one", () => {
    const alternative = { path: "/", privileges: ["Sys.Modify"] };
    const either = [{ path: "/nodes/pve1", privileges: ["Sys.AccessNetwork"], alternative }];
    expect(missingPrivileges({ "/": { "Sys.Modify": 1 } }, either)).toEqual([]);
    expect(missingPrivileges({ "/": {} }, either)[0]?.privileges).toEqual(["Sys.AccessNetwork"]);
  });
});

/**
 * What `pveum` does with roles, users and grants, as a shell function over files in a folder of its own: it refuses what
 * exists already, and privileges that this version of Proxmox does not know.
 */
const PVEUM = `
folder=$(mktemp -d) && cd "$folder" || exit; trap 'rm -r "$folder"' EXIT
pveum() {
  case "$1 $2" in
    "user add") [ ! -e "user $3" ] && touch "user $3";;
    "user token") [ "$3" = list ] || { [ ! -e "token $4!$5" ] && touch "token $4!$5"; };;
    "role add") [ ! -e "role $3" ] && touch "role $3";;
    "role modify") case " $5 " in *"$UNKNOWN"*) return 1;; esac; printf '%s\\n' $5 >> "role $3";;
    "acl modify") [ -e "role \${@: -1}" ] && echo "$3 \${*:4}" >> grants;;
    *) return 64;;
  esac
}`;

async function paste(lines: readonly string[], unknown: string): Promise<readonly string[]> {
  const twice = [...lines, ...lines].join("\n");
  const script = `${PVEUM}\nset -e\n${twice}\nsort -u "role Castle" grants`;
  const { stdout } = await execa("bash", ["-c", script], { env: { UNKNOWN: unknown } });
  return stdout.split("\n");
}

describe("the pveum commands", () => {
  it.each([
    ["9", "VM.Monitor", "VM.GuestAgent.Audit"],
    ["8.4", "VM.GuestAgent", "VM.Monitor"],
  ])("grant the whole role on / in Proxmox VE %s, even when run twice", async (_version, unknown, agent) => {
    const made = await paste(pveumLines("castle@pve!t", {}, required), unknown);
    expect(made).toEqual(
      [...ROLE_PRIVILEGES, agent, "/ --users castle@pve --tokens castle@pve!t --roles Castle"].sort(),
    );
    expect(await paste(OWN_USER_LINES, unknown)).toContain("/ --users castle@pve --roles Castle");
  });

  it("appear in docs/tutorials/first-cluster.md exactly as printed", async () => {
    const page = await readFile(
      new URL("../../../../docs/tutorials/first-cluster.md", import.meta.url),
      "utf8",
    );
    expect(page).toContain(`\n${OWN_USER_LINES.join("\n")}\n`);
  });

  it("also grant the role on a path where an existing grant hides the one on /", () => {
    const permissions = {
      "/": { "VM.Audit": 1 },
      "/storage": { "VM.Audit": 1 },
      "/storage/local": { "Datastore.Audit": 1 },
    };
    const grants = pveumLines("castle@pve!t", permissions, required).filter((line) => line.includes("acl"));
    expect(grants.map((line) => line.split(" ")[3])).toEqual(["/", "/storage/local"]);
  });

  it("do not change the grants of a personal account or of root", () => {
    expect(pveumLines("max@pam!t", {}, required).join("\n")).not.toContain("max@pam");
    expect(pveumLines("root@pam!t", {}, required).join("\n")).not.toContain("--users");
  });
});
