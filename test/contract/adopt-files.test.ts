// oxlint-disable no-template-curly-in-string -- variables of a script
import { expect, it } from "vitest";
import { withNewMachines } from "../../src/spec/adoption.ts";
import { splitDocuments } from "../../src/clients/talos/config-text.ts";
import { adopt } from "../fixtures/adopted-home.ts";

const LONG = `# ${"word ".repeat(30)}`;
const TEXTS = [
  // Helm leaves lines that have only spaces.
  `${LONG}\na:\n  b: c\n      \n\n---\nkind: Secret\ndata:\n  a: hunter2\n`,
  `${LONG}\r\n \ntoken: hunter2\r\nb: c`,
  "run: echo ${A} $${B} ${secret:c} --token hunter2\n\n\n",
  `  ${LONG}\n  a: b\n`,
];

it("files and manifests reach the adopted machine and its successor byte for byte", async () => {
  const patch = {
    machine: { files: TEXTS.map((content, index) => ({ op: "create", path: `/var/${index}`, content })) },
    cluster: { inlineManifests: TEXTS.map((contents, index) => ({ name: `m${index}`, contents })) },
  };
  const { castle, patches, read, render } = await adopt({
    contract: "v1.12",
    controlplane: JSON.stringify(patch).slice(1, -1),
  });
  expect([...patches.files.values()].join()).not.toContain("hunter2");
  expect(read("manifests/m0")).toContain("kind: Secret");
  for (const one of [castle, withNewMachines(castle, ["oak"])])
    expect(splitDocuments(await render(one, "oak"))[0]).toMatchObject(patch);
});
