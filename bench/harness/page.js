import { existsSync, readFileSync, writeFileSync } from 'node:fs'

const INTRODUCTION = `# Benchmarks

Written by the benches themselves (\`npm run bench -- NAME --write docs/reference/benchmarks.md\`; \`--help\` names them). Read the
ratios: both sides ran on the same machine, in the same run, in rounds that alternate, and every figure is the median
of its rounds. Absolute figures are those of one machine on one day.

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
