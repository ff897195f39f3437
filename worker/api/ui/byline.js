// When a change was made, and by whom.

import { spelled } from "./bytes.js";
import { h, when } from "./dom.js";

/**
 * The members that a record, a row of a history and an event have in common. `by` is null if the change has no author.
 * @typedef {{time?: ?string, by?: ?string, by64?: string, expired?: boolean}} Byline
 */

/** A long name is cut short, and the tooltip has all of it. @param {string} name @param {string} [href] */
export const authorName = (name, href) => h(href ? "a.author" : "span.author", { title: name, ...(href && { href }) }, name);

/**
 * Returns nothing if the reader may not see authors. A change without a time is older than the recording of authors.
 * @param {Byline} change @param {(name: string) => string} [addressOf] makes the name a link
 */
export function authorship(change, addressOf) {
  const name = spelled(change, "by");
  if (change.expired) return "lease or TTL expired";
  if (name !== null) return ["by ", authorName(name, addressOf?.(name))];
  return (change.by === null || !change.time) && "author unknown";
}

/** @param {Byline} change @param {(name: string) => string} [addressOf] */
export function byline(change, addressOf) {
  const who = authorship(change, addressOf);
  return h("span.byline", change.time && [when(change.time), who && " · "], who);
}

/** Lets the rest of an event or a result go, whose value may have megabytes. @param {Byline} change @returns {Byline} */
export const bylineOf = ({ time, by, by64, expired }) => ({ time, by, by64, expired });
