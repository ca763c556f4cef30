/** The part of a tag that names a variant: a distribution, an architecture, or a language. */
const VARIANT =
  /(?:^|[-_.])(?:alpine|debian|ubuntu|ubi|deb|amd|arm|x86_|armv|pg|postgres(?:ql)?|php|python|py|node|java|jdk|jre|go|cuda|cu|rocm)[-_.v]?\d[\w.]*?(?=[-_]|$)/gi;
/** A word without a number, or only a major version: v1, 16-alpine. */
const MOVING = /^(?:\D*|v\d+|v?\d{1,3}-[a-z][a-z-]*)$/i;
/** A commit may happen to have letters alone. */
const COMMIT = /(?:^|-)[0-9a-f]{7,40}$/;
/** Docker's official images whose releases have three parts: their 8.4 is the newest 8.4.x, and their 8 the newest 8.x.y. */
const THREE_PART_RELEASES =
  /^(?:caddy|golang|haproxy|httpd|mariadb|memcached|mongo|mysql|nginx|node|php|python|rabbitmq|redis|ruby|rust|traefik|valkey)$/;
const FIRST_PARTS = /^\d+(?:\.\d+)?(?:-[a-z][a-z-]*)?$/i;

/**
 * Whether a tag such as `latest` or `v1` can move to another image. Numbers depend on the image: 42 may be a build, and
 * 18.1 is a complete version of PostgreSQL.
 * @param repository without tag and digest; undefined if it is unknown or the user's own
 */
export function isMovingTag(tag: string, repository?: string): boolean {
  const release = tag.replace(VARIANT, "").replace(/^[-_]|[-_]$/g, "");
  if (COMMIT.test(tag)) return false;
  const suffix = release !== tag && /^v?\d{1,3}$/.test(release);
  if (MOVING.test(release) || suffix) return true;
  const official = officialName(repository);
  if (official === undefined) return false;
  return /^\d{1,3}$/.test(release) || (THREE_PART_RELEASES.test(official) && FIRST_PARTS.test(release));
}

/** The name of one of Docker's own images, whose numbering is known: nginx, library/nginx, docker.io/library/nginx. */
function officialName(repository: string | undefined): string | undefined {
  return /^(?:(?:docker\.io|index\.docker\.io|registry-1\.docker\.io)\/)?(?:library\/)?([^/.:]+)$/.exec(
    repository ?? "",
  )?.[1];
}
