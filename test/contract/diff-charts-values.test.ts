import { expect, test } from "vitest";
import { CONFIG_MAP, createChart, createChartFile, openCharts } from "../fixtures/charts.ts";

const create = (expression: string, defaults: string, name = "app") =>
  createChart(
    `${CONFIG_MAP}  a: "{{ ${expression} }}"\n  b: "{{ .Values.b }}"`,
    { "values.yaml": defaults },
    name,
  );

test.each([
  ["a moved string", { old: { x: "data" } }, ".Values.new.x", "new: {x: other}", ["old.x"]],
  ["a moved switch", { old: { x: false } }, ".Values.new.x", "new: {x: true}", ["old.x"]],
  ["a moved list", { old: { x: [1] } }, ".Values.new.x", "new: {x: []}", ["old.x"]],
  ["a value that equals the old default", { old: { x: 1 } }, ".Values.new.x", "new: {x: 5}", ["old.x"]],
  [
    "a moved value that equals the new default",
    { old: { x: 5 } },
    ".Values.new.x",
    "{new: {x: 5}, b: 1}",
    [],
  ],
  ["a value that became the default", { old: { x: 5 } }, ".Values.old.x", "{old: {x: 5}, b: 1}", []],
  ["a value that is set in both places", { old: { x: 5 }, new: 5 }, ".Values.new", "b: 1", []],
  ["a value that is encoded now", { old: { x: "data" } }, ".Values.old.x | b64enc", "", []],
  ["values that never had an effect", { c: 1, d: 1, e: true, f: "x", g: [1] }, ".Values.new", "", []],
])("%s", async (...[, values, expression, defaults, expected]) => {
  const { charts, describe } = openCharts();
  const before = await describe(create(".Values.old.x", "old: {x: 1}"), { values });
  expect(
    await charts.findIgnoredValues(before, await describe(create(expression, defaults), { values })),
  ).toEqual(expected);
});

test.each([{ on: false }, {}])(
  "the values of a feature that %j turns off are not ignored",
  async (change) => {
    const { charts, describe } = openCharts();
    const expression = "and .Values.on .Values.host";
    const before = await describe(create(expression, ""), { values: { on: true, host: "blog" } });
    const files = {
      ...create(expression, "b: 1"),
      "charts/app/Chart.yaml": createChartFile("app", { version: "2.0.0" }),
    };
    expect(
      await charts.findIgnoredValues(before, await describe(files, { values: { ...change, host: "blog" } })),
    ).toEqual([]);
  },
);

test.each([
  [".Values.db", "database", ["database"]],
  [".Values.url", "uri", ["uri"]],
  [".Values.db", "db", []],
])("the chart reads %s, and the commit moves the value to %s", async (expression, key, expected) => {
  const { charts, describe } = openCharts();
  const before = await describe(create(".Values.url", ""), { values: { url: "data" } });
  const after = await describe(create(expression, ""), { values: { [key]: "data" } });
  expect(await charts.findIgnoredValues(before, after)).toEqual(expected);
});

test("finds a wrapper chart's value that its dependency ignores", async () => {
  const { charts, describe } = openCharts();
  const wrapper = createChart("", {
    "Chart.yaml": createChartFile("app", {
      dependencies: [{ name: "lib", version: "*", repository: "file://../lib" }],
    }),
    "values.yaml": "lib: {old: data, b: 2}",
  });
  const wrap = (expression: string) => describe({ ...wrapper, ...create(expression, "", "lib") });
  expect(await charts.findIgnoredValues(await wrap(".Values.old"), await wrap(".Values.new"))).toEqual([
    "lib.old",
  ]);
});
