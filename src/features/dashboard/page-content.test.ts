import { expect, it } from "vitest";
import { findPicture, pictureType, readTitle } from "./page-content.ts";

const shared = (address: string) => `<meta property='og:image' content="${address}">`;
const type = (text: string) => pictureType(Buffer.from(text, "latin1"));

it("a page title is read as plain text, with its entities decoded", () => {
  expect(readTitle("<title> Rooks &amp; &#x3C;b&gt; &#39;Kings&#39; &nope; </title>")).toBe(
    "Rooks & <b> 'Kings' &nope;",
  );
  expect(readTitle("<title>&#9999999999;</title>")).toBe("&#9999999999;");
  expect(readTitle("no page")).toBeUndefined();
});

it("a page's picture is its preview image or its icon, and only from the site's own host", () => {
  const icon = '<link href=/icon.png rel="shortcut icon">';
  expect(findPicture(`${icon}${shared("https://blog.example/a.png?b=1&amp;c=2")}`, "blog.example")).toBe(
    "/a.png?b=1&c=2",
  );
  expect(findPicture(`${shared("https://elsewhere.example/a.png")}${icon}`, "blog.example")).toBe(
    "/icon.png",
  );
  expect(findPicture(shared("//elsewhere.example/a.png"), "blog.example")).toBeUndefined();
  expect(findPicture(shared("https://blog.example:8443/a.png"), "blog.example")).toBeUndefined();
  expect(findPicture(shared("data:image/png;base64,AA"), "blog.example")).toBeUndefined();
  expect(findPicture("<title>none</title>", "blog.example")).toBeUndefined();
});

it("a picture's type is detected from its content, and SVG is rejected", () => {
  expect(type("\x89PNG\r\n\x1A\n....")).toBe("image/png");
  expect(type("RIFF\x01\x02\x03\x04WEBPVP8 ")).toBe("image/webp");
  expect(type("\0\0\x01\0\x01")).toBe("image/x-icon");
  expect(type("<svg xmlns=")).toBeUndefined();
  expect(type("<!doctype html>")).toBeUndefined();
});
