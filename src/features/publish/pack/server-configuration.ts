import { SITE_PORT } from "../../../clients/registry/base-image.ts";
import type { OutputFile } from "../build/output-tree.ts";
import type { SiteLock } from "../../../formats/site-lock.ts";
import { MEDIA_TYPES } from "./media-types.ts";
import { ASSET_ENDINGS, fingerprint } from "./served-file.ts";

/** Folder of the pages, on every base image; the base image's own pages are not served. */
export const SITE_ROOT = "srv/site";

interface ServerOptions {
  /** The release's tag. */
  readonly release: string;
  readonly ports: readonly number[];
  readonly files?: readonly OutputFile[];
}

/** The ports of a release: castle's own, that of the base image's nginx, and those in the lock. */
export function listPorts(basePort: number, { ports = [] }: Pick<SiteLock, "ports">): readonly number[] {
  return [...new Set([SITE_PORT, basePort, ...ports])];
}

/**
 * nginx's configuration for a release: path in the image → text. It replaces that of the base image, so that a site
 * runs without root and on a read-only file system.
 */
export function renderServerConfiguration({
  release,
  ports,
  files = [],
}: ServerOptions): Readonly<Record<string, string>> {
  const listen = ports.flatMap((port) => (port === SITE_PORT ? [] : `listen ${port};\n`)).join("");
  return {
    "etc/nginx/castle/headers.conf": headers(release),
    "etc/nginx/conf.d/default.conf": server(release, renderSniffedTypes(files)),
    "etc/nginx/nginx.conf": main,
    // castle's own platform replaces this file, because the other ports may need privileges.
    ...(listen === "" ? {} : { "etc/nginx/peers/peers.conf": listen }),
  };
}

/** nginx always includes text/html, and warns if it is listed. */
const CHARSET_TYPES = Object.keys(MEDIA_TYPES).filter((type) => /^text\/(?!html)|\/rss/.test(type));

const main = `worker_processes 2;
pid /tmp/nginx.pid;
error_log stderr warn;

events {
  worker_connections 1024;
}

http {
  types_hash_max_size 4096;
  types_hash_bucket_size 128;
  types {
${Object.entries(MEDIA_TYPES)
  .map(([type, extensions]) => `    ${type} ${extensions};`)
  .join("\n")}
  }
  charset_types ${CHARSET_TYPES.join(" ")};
  default_type application/octet-stream;

  # All scratch files in the one place that can be written to.
  client_body_temp_path /tmp/body;
  fastcgi_temp_path /tmp/fastcgi;
  proxy_temp_path /tmp/proxy;
  scgi_temp_path /tmp/scgi;
  uwsgi_temp_path /tmp/uwsgi;

  access_log /dev/stdout combined;

  include /etc/nginx/conf.d/*.conf;
}
`;

/** `add_header` is not inherited into a location that has one of its own, so every location includes this. */
function headers(release: string): string {
  return `add_header Castle-Release "${release}" always;
# A file's time is made from its content: it says nothing about when. The ETag that comes from it stays.
add_header Last-Modified "";
add_header Access-Control-Allow-Origin $castle_origins always;
add_header X-Content-Type-Options "nosniff" always;
add_header X-Frame-Options "SAMEORIGIN" always;
add_header Referrer-Policy "strict-origin-when-cross-origin" always;
`;
}

/** Each location costs nginx some memory. */
const MAX_SNIFFED_FILES = 500;

/** A location for each file whose type follows from its content, unless nginx would interpret its name. */
function renderSniffedTypes(files: readonly OutputFile[]): string {
  const types = files.flatMap(({ path, sniffedType }) =>
    // Clients look for .well-known at the root, where a site with a base path has a link to it.
    [path.replace(/^.*\/(?=\.well-known\/)/, ""), path].map((one) => [one, sniffedType] as const),
  );
  return [...new Map(types)]
    .filter(
      ([path, sniffedType]) => sniffedType !== undefined && /^(?!healthz$)[\w ./@+~-]{1,200}$/.test(path),
    )
    .slice(0, MAX_SNIFFED_FILES)
    .map(
      ([path, sniffedType]) => `  location = "/${path}" {
    default_type ${sniffedType};
    include /etc/nginx/castle/headers.conf;
    add_header Cache-Control "no-cache" always;
  }

`,
    )
    .join("");
}

/** nginx itself handles a folder with an index, and adds its slash. Otherwise /about may be about.html. */
const FIND_PAGE = `if (-f $request_filename/index.html) { break; }
    try_files $uri $uri.html`;

function server(release: string, locations: string): string {
  return `# How often an asset was asked for again, and the next count; empty: that is enough.
map $arg_again $castle_again {
  default "";
  "" 1; 1 2; 2 3; 3 4; 4 5; 5 6; 6 7; 7 8; 8 9; 9 10; 10 11; 11 12;
}
# As it was sent, still encoded: a decoded one could hold line ends. Without the slashes before it, which browsers take in
# both directions: what begins with two of them is another host's address.
map $request_uri $castle_path {
  "~^[/\\x5c]*(?<path>[^?]*)" $path;
}
# Scripts of other sites may read .well-known, as Matrix, WebFinger and Nostr require.
map $uri $castle_origins { "~^/[.]well-known/" "*"; }
# The first folders of the path: up to one, two and three.
${[1, 2, 3].map((depth) => `map $uri $castle_folder${depth} { "~^((?:/[^/]+){1,${depth}})/" $1; }`).join("\n")}

server {
  listen ${SITE_PORT};
  server_name _;
  root /${SITE_ROOT};
  index index.html;
  charset utf-8;
  server_tokens off;
  sendfile on;
  gzip_static on;
  gzip_vary on;
  # The port inside is not the port outside: redirects name the path only.
  absolute_redirect off;
  error_page 404 @missing;

  # A cluster that knows the site's other pods says so here: peers.conf sets $castle_peers (HOST:PORT) and a resolver.
  set $castle_peers "";
  include /etc/nginx/peers/*.conf;

  # Pages: asked for again each time, answered 304 while their content is the same.
  location / {
    include /etc/nginx/castle/headers.conf;
    add_header Cache-Control "no-cache" always;
    ${FIND_PAGE} =404;
  }

  # Names that carry a hash of their content never change what they mean.
  location ~* "${fingerprint.source}" {
    include /etc/nginx/castle/headers.conf;
    add_header Cache-Control "public, max-age=31536000, immutable";
    try_files $uri @another-release;
  }

  # What pages are made of.
  location ~* "[.](?:${ASSET_ENDINGS})$" {
    include /etc/nginx/castle/headers.conf;
    add_header Cache-Control "no-cache" always;
    ${FIND_PAGE} @another-release;
  }

  # While an old and a new release run side by side, a page of one may ask the other for its assets.
  location @another-release {
    # Asked by a neighbour: nobody asks on. Nobody knows the neighbours: the browser asks again, the balancer chooses again.
    set $castle_elsewhere "$castle_peers$castle_again";
    if ($http_castle_asked) {
      set $castle_elsewhere "";
    }
    if ($castle_elsewhere = "") {
      include /etc/nginx/castle/headers.conf;
      add_header Cache-Control "no-store" always;
      return 404;
    }
    if ($castle_peers = "") {
      include /etc/nginx/castle/headers.conf;
      add_header Cache-Control "no-store" always;
      return 307 /$castle_path?again=$castle_again;
    }
    # The neighbour's own headers say whose file it is and how long it lives.
    proxy_pass http://$castle_peers$request_uri;
    proxy_set_header Host $host;
    proxy_set_header Castle-Asked 1;
    proxy_pass_request_body off;
    proxy_connect_timeout 300ms;
    proxy_read_timeout 2s;
    # One after the other until one has it.
    proxy_next_upstream error timeout http_404 http_502 http_503 http_504;
    proxy_next_upstream_timeout 5s;
    proxy_intercept_errors on;
  }

  # The nearest 404 page, such as that of a language.
  location @missing {
    include /etc/nginx/castle/headers.conf;
    add_header Cache-Control "no-cache" always;
    try_files $castle_folder3/404.html $castle_folder2/404.html $castle_folder1/404.html /404.html =404;
  }

${locations}  location = /404.html {
    include /etc/nginx/castle/headers.conf;
    add_header Cache-Control "no-cache" always;
    internal;
  }

  # Answers which release this is.
  location = /healthz {
    access_log off;
    default_type text/plain;
    include /etc/nginx/castle/headers.conf;
    add_header Cache-Control "no-store" always;
    return 200 "${release}\\n";
  }
}
`;
}
