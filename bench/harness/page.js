import { existsSync, readFileSync, writeFileSync } from 'node:fs'

const INTRODUCTION = `# Benchmarks

Each section is written by its benchmark: \`npm run bench -- NAME --write docs/reference/benchmarks.md\`. Compare the ratios: both
sides ran on the same machine in alternating rounds, and each figure is the median of its rounds. Absolute figures apply only to
that machine.

`

/** Replaces what the page says of one bench, and leaves the rest. */
export function writeSection(path, name, title, { date, machine }, report) {
  const page = existsSync(path) ? readFileSync(path, 'utf8') : INTRODUCTION
  const head = `## ${title}\n`
  const where = `${date}, ${machine.description}, load average ${machine.loadBefore[0]} when it began`
  const section = `${head}\n\`npm run bench -- ${name}\`: ${where}.\n\n${report}\n`
  const [introduction, ...others] = page.split(/^(?=## )/m)
  const sections = [...others.filter((other) => !other.startsWith(head)), section]
  sections.sort((a, b) => a.localeCompare(b, 'en'))
  writeFileSync(path, introduction + sections.map((one) => `${one.trimEnd()}\n`).join('\n'))
}

export function table(head, rows) {
  const line = (cells) => `| ${cells.join(' | ')} |`
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n')
}
