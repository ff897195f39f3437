// When a change was made, and by whom.

import { spelled } from "./bytes.js";
import { h, when } from "./dom.js";

/**
 * The members that a record, a row of a history and an event have in common. `by` is null if the change has no author.
 * @typedef {{time?: ?string, by?: ?string, by64?: string, by_issuer?: string, expired?: boolean}} Byline
 */

/** A principal, or with `by_issuer` a person. `by` is a spelling. The members are also the parameters of a history. @typedef {{by: string, by_issuer?: string}} Author */

/** @param {Byline} change @returns {?Author} */
export function authorOf(change) {
  const by = spelled(change, "by");
  return by === null ? null : { by, by_issuer: change.by_issuer };
}

/** @param {?Author} a @param {Author} b */
export const isSameAuthor = (a, b) => a?.by === b.by && a.by_issuer === b.by_issuer;

/** A person is ISSUER\NAME, as in holdfastctl. A backslash in a principal's name is spelled as two. @param {Author} author */
export const authorText = ({ by, by_issuer }) => (by_issuer ? `${by_issuer}\\${by}` : by);

/** The reverse of authorText(). @param {string} text @returns {Author} */
export function parseAuthor(text) {
  const [, by_issuer, by = text] = text.match(/^([\w.@-]+)\\(?!\\|x[0-9A-F]{2})(.+)$/) ?? [];
  return { by, by_issuer };
}

/** A long name is cut short, and the tooltip has all of it. @param {Author} author @param {string} [href] */
export const authorName = (author, href) => h(href ? "a.author" : "span.author", { title: authorText(author), ...(href && { href }) },
  author.by_issuer && h("span.issuer", `${author.by_issuer}\\`), author.by);

/**
 * Returns nothing if the reader may not see authors. A change without a time is older than the recording of authors.
 * @param {Byline} change @param {(author: Author) => string} [addressOf] makes the name a link
 */
export function authorship(change, addressOf) {
  const author = authorOf(change);
  if (change.expired) return "lease or TTL expired";
  if (author) return ["by ", authorName(author, addressOf?.(author))];
  return (change.by === null || !change.time) && "author unknown";
}

/** @param {Byline} change @param {(author: Author) => string} [addressOf] */
export function byline(change, addressOf) {
  const who = authorship(change, addressOf);
  return h("span.byline", change.time && [when(change.time), who && " · "], who);
}

/** Lets the rest of an event or a result go, whose value may have megabytes. @param {Byline} change @returns {Byline} */
export const bylineOf = ({ time, by, by64, by_issuer, expired }) => ({ time, by, by64, by_issuer, expired });
