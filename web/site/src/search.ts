// The rules of the search. VitePress sends each of these functions to the browser as source text, so none of them may
// refer to anything outside itself.

/**
 * Splits a text into terms. MiniSearch passes a `field` for a page, and none for a query.
 *
 * Chinese becomes overlapping pairs of characters, as in Lucene's CJK analyzer. That needs no dictionary, which would
 * lack technical terms and could differ between the build and the browser. A page is also indexed by single characters
 * and by the parts of its identifiers, while a query keeps an identifier whole.
 */
export function tokenize(text: string, field?: string): string[] {
  const isPage = field !== undefined
  const terms: string[] = []

  for (const word of text.match(/\w+/g) ?? []) {
    const parts = word.split(/_|(?<=[a-z])(?=[A-Z])/)
    terms.push(word)
    if (isPage && parts.length > 1) terms.push(...parts)
  }

  for (const run of text.match(/\p{Script=Han}+/gu) ?? []) {
    for (let start = 0; start + 1 < run.length; start++) terms.push(run.slice(start, start + 2))
    if (isPage || run.length === 1) terms.push(...run)
  }
  return terms
}

/** Drops stop words, the English plural, and the endings in which "idempotent" and "idempotency" differ. */
export function processTerm(term: string): string | null {
  const word = term.toLowerCase()
  if (/^(a|an|and|are|do|for|how|i|in|is|it|of|on|or|that|the|to|what|with|如何|怎么|什么)$/.test(word))
    return null
  return word
    .replace(/(?<=..)ies$/, 'y')
    .replace(/(?<=.[^isu])s$/, '')
    .replace(/(?<=.{5})en(t|ce|cy)$/, 'en')
}

/**
 * The weight of a section for one term. Guides come first, and generated pages and internals last. The opening section
 * of a guide outweighs all others for the name of its subject, which is in its file name or its title. `titles` are the
 * headings above the section.
 */
export function boostDocument(url: string, term: string, section: Record<string, unknown> = {}): number {
  if (/\/(repository|internals)\/|\/reference\/api\/|\/(changelog|benchmarks)\.html/.test(url)) return 0.3
  if (/\/reference\/(cli|configuration|errors)\.html/.test(url)) return 0.6
  if (!/\/(guide|operating)\//.test(url)) return 1

  const weight = url.includes('/guide/') ? 1.6 : 1.3
  const { title, titles } = section as { title: string; titles: readonly string[] }
  if (titles.length > 0) return weight

  const name = /\/guide\/(?:.*\/)?([\w-]+)(?:\.html|\/)#/.exec(url)?.[1]
  if (name === term || name === `${term}s`) return weight * 6
  if (!title.toLowerCase().includes(term)) return weight
  // These pages continue another guide, which is about the same subject.
  const isSequel = /\/(operating\/|(adopting|dal|mq|nestjs)-)/.test(url)
  return weight * (isSequel ? 3 : 4)
}
