import { sqlSpans } from '../../platform/base/index.ts'

/** A cast, a word, or any other character. */
const TOKEN = /::\w+|[\w$@]+|\S/g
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
  for (const token of tokensOf(text)) {
    if (token === ')') depth--
    if (depth === 0 && !token.startsWith('::')) tokens.push(token)
    if (token === '(') depth++
  }
  return tokens.slice(tokens.lastIndexOf(';') + 1)
}

/** A string or a quoted name is one token. Comments are left out, also those that MySQL runs. */
function tokensOf(text: string): readonly string[] {
  // `flatMap` takes several times as long, and this runs for every write of a workflow.
  const tokens: string[] = []
  for (const { kind, start, end } of sqlSpans(text, 'common')) {
    const span = text.slice(start, end)
    if (kind === 'code') for (const token of span.match(TOKEN) ?? []) tokens.push(token)
    else if (kind !== 'comment') tokens.push(span)
  }
  return tokens
}

function nameOf(item: readonly string[]): string | undefined {
  const isNamed = item.length === 1 || ['as', '.', 'distinct'].includes(item.at(-2)!)
  return isNamed ? NAME.exec(item.at(-1)!)?.[1] : undefined
}
