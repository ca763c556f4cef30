import { expect, it } from "vitest";
import { parseCastle } from "../../test/fixtures/proxmox-spec.ts";
import { parseSpec } from "./parse.ts";
import { warnings } from "./warnings.ts";
import { readYamlDocuments } from "./yaml-documents.ts";

const SPEC = "# The\u00A0attic\ncastle: attic\nhypervisor: lab\nnetwork:\n  mtu: 1400\n";

function listProblems(text: string) {
  const parsed = parseSpec(text, "castle.yaml");
  return "problems" in parsed
    ? parsed.problems.map(({ line, column, message, hint }) => `${line}:${column} ${message} | ${hint}`)
    : [];
}

it("names CR line ends", () => {
  expect(listProblems(SPEC.replaceAll("\n", "\r")).join()).toContain(
    "save the file with LF or CRLF line ends",
  );
});

it.each([
  ["mtu: 1400", "mtu:\u00A01400", /^5:7 this line has a no-break space \(U\+00A0\)/],
  ["  mtu", "\u00A0\u00A0mtu", /^5:1 this line has a no-break space/],
  ["lab", "lab\u202F", /^3:16 this line has a no-break space \(U\+202F\)/],
  ["castle", "\u200Bcastle", /^2:1 this line has an invisible character \(U\+200B\) \| remove it$/],
  ["attic\ncastle", "attic\rcastle", /^1:12 this line has a carriage return/],
  ["# The", "```yaml\n# The", /^1:1 this line has a Markdown fence/],
  ["mtu: 1400", "mtu: 14", /^5:8 network\.mtu is 14, expected/],
  ["mtu: 1400", 'vlan: "30"', /^5:9 network\.vlan is the text "30", expected .* \| remove the quotes$/],
  [
    "lab",
    "{ lab: { internet: 'true' } }",
    /is the text "true", expected true, false or images \| remove the quotes$/,
  ],
])("names the cause if %j is written as %j", (right, wrong, expected) => {
  expect(listProblems(SPEC.replace(right, wrong))).toEqual([expect.stringMatching(expected)]);
});

it.each(["machine:\n\u00A0\u00A0type: worker", "machine:\n  type:\u00A0worker"])(
  "names the no-break space of the patch %j",
  (text) => {
    expect(readYamlDocuments(text, "talos")).toMatchObject({
      line: 2,
      message: expect.stringContaining("no-break space"),
    });
  },
);

it("warns of a no-break space in a key of Helm values", () => {
  const castle = parseCastle(
    `${SPEC}  cni: cilium\n  cilium:\n    values:\n      \u00A0debug: { enabled: true }`,
  );
  expect(warnings(castle).map(({ id }) => id)).toContain("stray-character");
});
