/** A comment, a cast, a string, a quoted name, a word, or any other character. */
const TOKEN = /\/\*.*?\*\/|::\w+|'[^']*'|"[^"]*"|`[^`]*`|[\w$@]+|\S/gs
const IGNORED = /^(?:\/\*|::)/
const NAME = /^["`]?([a-z_]\w*)["`]?$/i
const END_OF_LIST = ['from', 'where', 'union', 'order', 'limit']

/**
 * The names of the result columns of one of fenbu's own statements, which write keywords in lower case. An expression without
 * an alias has no name. The list is empty if the statement has neither `select` nor `returning`.
 */
export function resultColumnsOf(text: string): readonly (string | undefined)[] {
  const tokens = outerTokensOf(text)
  const start = tokens.includes('returning') ? tokens.indexOf('returning') : tokens.indexOf('select')
  if (start < 0) return []
  const items: string[][] = [[]]
  for (const token of tokens.slice(start + 1)) {
    if (END_OF_LIST.includes(token)) break
    if (token === ',') items.push([])
    else items.at(-1)!.push(token)
  }
  return items.filter((item) => item.length > 0).map(nameOf)
}

/** The tokens of the last statement that are outside of parentheses. */
function outerTokensOf(text: string): readonly string[] {
  const tokens: string[] = []
  let depth = 0
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === ')') depth--
    if (depth === 0 && !IGNORED.test(token)) tokens.push(token)
    if (token === '(') depth++
  }
  return tokens.slice(tokens.lastIndexOf(';') + 1)
}

function nameOf(item: readonly string[]): string | undefined {
  const isNamed = item.length === 1 || ['as', '.', 'distinct'].includes(item.at(-2)!)
  return isNamed ? NAME.exec(item.at(-1)!)?.[1] : undefined
}
