/** First line of every generated page. */
export const GENERATED = '<!-- Generated from the source by `npm run docs`. Do not edit. -->'

/** A Markdown table. Line breaks and pipes in a cell stay inside the cell. */
export function table(head, rows) {
  const cell = (text) => text.replaceAll(/\s*\n\s*/g, ' ').replaceAll('|', '\\|')
  const line = (cells) => `| ${cells.map(cell).join(' | ')} |`
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n')
}
