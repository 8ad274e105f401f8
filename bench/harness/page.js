import { existsSync, readFileSync, writeFileSync } from 'node:fs'

const INTRODUCTION = '# Benchmarks\n\n'

/** Replaces the section of one benchmark. It names the machine only if the page's introduction names another one. */
export function writeSection(path, name, title, { date, machine }, report) {
  const page = existsSync(path) ? readFileSync(path, 'utf8') : INTRODUCTION
  const head = `## ${title}\n`
  const [introduction, ...others] = page.split(/^(?=## )/m)
  const hardware = introduction.includes(machine.description) ? '' : `${machine.description}, `
  const where = `${date}, ${hardware}load average ${machine.loadBefore[0]}`
  const section = `${head}\n\`npm run bench -- ${name}\`: ${where}.\n\n${report}\n`
  const sections = [...others.filter((other) => !other.startsWith(head)), section]
  sections.sort((a, b) => a.localeCompare(b, 'en'))
  writeFileSync(path, introduction + sections.map((one) => `${one.trimEnd()}\n`).join('\n'))
}

export function table(head, rows) {
  const line = (cells) => `| ${cells.join(' | ')} |`
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n')
}

/** A result of `compareRates` as a table cell, which is empty if the other side did not run. */
export function ratioCell({ ratio, lowest, highest }) {
  if (ratio === undefined) return ''
  return lowest === highest ? String(ratio) : `${ratio} (${lowest}–${highest})`
}
