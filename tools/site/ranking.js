/* global lunr */
/*
 * Runs in the theme's search worker. The theme counts a word in a title a thousand times, and knows no word stems. So "rotate CA" finds any
 * heading with one of these words, and not the section on rotating the CA. It has no setting for that in version 8.
 */
const TITLE_BOOST = 3;
const PREFIX_BOOST = 0.1;
const PAGE_TEXT_BOOST = 0.25;
const addField = lunr.Builder.prototype.field;

/** @param {string} word */
function stemOf(word) {
  return `${lunr.stemmer(new lunr.Token(word))}`;
}

/** The word itself stays in the index, for highlighting and for a query that is still being typed. @param {lunr.Token} token */
function withStem(token) {
  return stemOf(`${token}`) === `${token}` ? token : [token, token.clone(stemOf)];
}
lunr.Pipeline.registerFunction(withStem, "withStem");

/** @param {string} name @param {object} attributes */
lunr.Builder.prototype.field = function (name, attributes) {
  if (name === "title") this.pipeline.add(withStem);
  addField.call(this, name, name === "title" ? { ...attributes, boost: TITLE_BOOST } : attributes);
};

/** How many of the words are among these terms of the index? @param {{word: string, stem: string}[]} words @param {string[]} terms */
function countWords(words, terms) {
  return words.filter(({ word, stem }) => terms.some((term) => term === stem || term.startsWith(word))).length;
}

/** A section counts for more the more words of the query it has. @param {string} text */
lunr.Index.prototype.search = function (text) {
  const typed = text.toLowerCase().match(/\w(?:[\w.]*\w)?/g) ?? [];
  const words = typed.map((word) => ({ word, stem: stemOf(word) }));
  // The index has no stop words, so no title can match the "on" of "single sign-on".
  const indexable = typed.filter((word) => lunr.stopWordFilter(new lunr.Token(word))).length;
  const results = this.query((query) => {
    for (const { word, stem } of words) {
      query.term(stem, { usePipeline: false });
      const wildcard = word === typed.at(-1) && word.length > 2 ? lunr.Query.wildcard.TRAILING : lunr.Query.wildcard.NONE;
      query.term(word, { usePipeline: false, boost: PREFIX_BOOST, wildcard });
    }
  });
  for (const result of results) {
    const found = Object.keys(result.matchData.metadata);
    result.score *= countWords(words, found) ** 2;
    // Version 8 also indexes each page whole. That hit leads to the top, and would hide the section that matches.
    const inTitle = found.filter((term) => "title" in result.matchData.metadata[term]);
    if (!result.ref.includes("#") && countWords(words, inTitle) < indexable) result.score *= PAGE_TEXT_BOOST;
  }
  return results;
};
