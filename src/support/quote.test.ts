import { expect, test } from "vitest";
import { quoteLog, quoteMessage } from "./quote.ts";

test.each([
  ["dial postgres://shop:p@ss@db:5432/shop", "dial postgres://***@db:5432/shop"],
  ["DB_PASSWORD=hunter2 PORT=80", "DB_PASSWORD=*** PORT=80"],
  ['{"apiKey": "a \\" b", "port": 80}', '{"apiKey": ***, "port": 80}'],
  ["+ mariadb-dump -u root -phunter2 shop", "+ mariadb-dump -u root -p*** shop"],
  ["+ redis-cli -a 'hunter 2' save", "+ redis-cli -a *** save"],
  ["+ dump --password hunter2 --port 1", "+ dump --password *** --port 1"],
  ["+ mkdir -p /data; cp -a /data /copy", "+ mkdir -p /data; cp -a /data /copy"],
  ["Authorization: Bearer abcdef123456", "Authorization: Bearer ***"],
  ["login with open sesame, or open%20sesame", "login with ***, or ***"],
  ["open \u001B[1msesame", "***"],
  ["bad second-line", "bad ***"],
  ["\u001B[31mred\u001B[0m\r\u0007\u202Etext", "red text"],
  ["password authentication failed 1 time", "password authentication failed 1 time"],
])("the log line %j is shown as %j", (line, shown) => {
  expect(quoteLog(`${line}\n\n`, ["open sesame", "first-line\nsecond-line", "1"])).toEqual([shown]);
});

test("a long line keeps its beginning and its end", () => {
  const [line] = quoteLog(`start ${"x ".repeat(10_000)}cause`, []);
  expect(line).toMatch(/^start .*….* cause$/);
  expect(line).toHaveLength(240);
});

test("a controller's message loses credentials, but not its cause", () => {
  expect(quoteMessage("failed to fetch token: 403\nat https://me:pw@example.com/?token=abc&a=1")).toBe(
    "failed to fetch token: 403 at https://***@example.com/?token=***&a=1",
  );
});
