// oxlint-disable no-template-curly-in-string -- placeholders are the subject
import { expect, test } from "vitest";
import { Secret } from "../support/secret.ts";
import { parseSpec } from "./parse.ts";
import { hasPlaceholder, listFileBytes, provideValues } from "./values.ts";

const VALUES = provideValues(
  new Map(
    Object.entries({
      KEY: "hunter2",
      "a.b-c": "$& ${KEY}\n${secret:KEY}\n",
      whole: "machine: { env: { A: '${KEY}' } }",
    }).map(([name, value]) => [name, new Secret(value)]),
  ),
);

function parse(patch: unknown, file = "", encrypted = false) {
  const text = JSON.stringify({ castle: "home", hypervisor: "lab", talos: { patches: [patch] } });
  const entry = { bytes: Buffer.from(file), text: new Secret(file), encrypted };
  const parsed = parseSpec(text, "castle.yaml", new Map(VALUES).set("p.yaml", entry));
  if ("problems" in parsed) throw new Error(parsed.problems[0].message);
  return parsed.castle;
}

const env = (value: string) => ({ machine: { env: { A: value } } });
const script = (contents: string) => ({ cluster: { inlineManifests: [{ name: "a", contents }] } });

test.each([
  ["a variable", env("k=${KEY}"), env("k=hunter2")],
  ["a stored value, once and verbatim", env("${secret:a.b-c}"), env("$& ${KEY}\n${secret:KEY}\n")],
  [
    "only stored values in a script",
    script("${KEY} $${KEY} ${secret:KEY}"),
    script("${KEY} $${KEY} hunter2"),
  ],
  ["a whole patch, once", "${secret:whole}", env("${KEY}")],
])("a patch takes %s", (_, patch, content) => {
  expect(parse(patch).talos.patches).toMatchObject([{ content, encrypted: true }]);
});

test.each([
  env("${uuid} ${HOME} ${A:-b} $KEY"),
  script("${secret:-default} ${secret:4} ${secret:0:4}"),
  [{ op: "replace", path: "/machine/files/0/content", value: "echo ${OTHER}" }],
])("text for other programs stays: %j", (content) => {
  expect(parse(content).talos.patches).toEqual([{ content, origin: expect.anything() }]);
});

test("a second dollar sign keeps a placeholder as text", () => {
  expect(parse(env("$${A} $${secret:b}")).talos.patches[0]?.content).toEqual(env("${A} ${secret:b}"));
});

test("a file that SOPS encrypted takes only stored values", () => {
  const { talos } = parse("@p.yaml", JSON.stringify(env("${KEY}${secret:KEY}")), true);
  expect(talos.patches[0]?.content).toEqual(env("${KEY}hunter2"));
});

test("an included manifest takes stored values, and a backup gets the file as it is on disk", () => {
  const castle = parse(script("@p.yaml"), "a: ${secret:KEY}");
  expect(castle.talos.patches[0]?.content).toEqual(script("a: hunter2"));
  expect([...listFileBytes(castle)]).toEqual([["p.yaml", Buffer.from("a: ${secret:KEY}")]]);
});

test("a placeholder in a key is refused", () => {
  expect(() => parse({ machine: { env: { "${secret:KEY}": "a" } } })).toThrow("placeholder in a key");
});

test.each([
  ["${secret:a}", true],
  ["a ${B} c", true],
  ["$${B}", true],
  ["${a:-b} $B {{ c }} ${uuid}", false],
])("hasPlaceholder(%s) is %s", (text, expected) => {
  expect(hasPlaceholder(text)).toBe(expected);
});
