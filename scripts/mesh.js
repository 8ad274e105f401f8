// Simulates the mesh of sim/models and writes its figures into docs/internals/governance.md and its plots into docs/images.
import { readFileSync, writeFileSync } from 'node:fs'
import { SCENARIOS } from '../build/sim/models/index.js'

const PAGE = 'docs/internals/governance.md'
const PLOTS = { 'twice the load': 'overload', 'mixed faults': 'bad-day' }
const AXES = {
  'twice the load': 'answered in time, share of the capacity; twice the load from second 10',
  'mixed faults': 'share of the calls answered; 20 of 100 servers faulty from second 5',
}

let page = readFileSync(PAGE, 'utf8')
for (const scenario of SCENARIOS) {
  const results = scenario.policies.map((policy) => {
    console.log(`${scenario.name}: ${policy}`)
    return scenario.run(policy)
  })
  page = withTable(page, scenario, results)
  const plot = PLOTS[scenario.name]
  if (plot) writeFileSync(`docs/images/${plot}.svg`, plotOf(AXES[scenario.name], results))
}
writeFileSync(PAGE, page)

/** Replaces the table between the scenario's markers. */
function withTable(text, { name, columns }, results) {
  const start = `<!-- mesh: ${name} -->\n`
  const from = text.indexOf(start) + start.length
  const to = text.indexOf('<!-- end -->', from)
  if (from < start.length || to === -1) throw new Error(`${PAGE} has no marker for "${name}"`)
  const line = (cells) => `| ${cells.join(' | ')} |\n`
  const table = [columns, columns.map(() => '---'), ...results.map(({ row }) => row)].map(line).join('')
  return text.slice(0, from) + table + text.slice(to)
}

function plotOf(axis, results) {
  const [width, height, left, top, bottom] = [760, 300, 46, 28, 86]
  const colours = ['#c0392b', '#d68910', '#2471a3', '#1e8449']
  const seconds = results[0].series.values.length
  const x = (second) => (left + (second / (seconds - 1)) * (width - left - 16)).toFixed(1)
  const y = (share) => (height - bottom - Math.min(1.1, share) * ((height - bottom - top) / 1.1)).toFixed(1)
  const text = (at, anchor, words) =>
    `<text x="${at[0]}" y="${at[1]}" text-anchor="${anchor}">${words}</text>`
  const shares = [0, 0.5, 1].map(
    (share) =>
      `<path d="M${left} ${y(share)}H${width - 16}" stroke="#ddd"/>` +
      text([left - 6, Number(y(share)) + 4], 'end', `${100 * share} %`),
  )
  const ticks = Array.from({ length: Math.ceil(seconds / 5) }, (_, i) =>
    text([x(5 * i), height - bottom + 16], 'middle', `${5 * i} s`),
  )
  const lines = results.map(({ series }, i) => {
    const points = series.values.map((value, second) => `${x(second)},${y(value)}`).join(' ')
    return `<polyline points="${points}" fill="none" stroke="${colours[i]}" stroke-width="2"/>`
  })
  const names = results.map(({ series }, i) => {
    const [column, row] = [i % 2, Math.floor(i / 2)]
    const [nameX, nameY] = [left + column * 350, height - bottom + 42 + 22 * row]
    const mark = `<path d="M${nameX} ${nameY - 4}h20" stroke="${colours[i]}" stroke-width="3"/>`
    return mark + text([nameX + 26, nameY], 'start', series.name)
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="12">`,
    `<title>${axis}</title>`,
    `<rect width="${width}" height="${height}" fill="#fff"/>`,
    text([left, 16], 'start', axis),
    ...shares,
    ...ticks,
    ...lines,
    ...names,
    '</svg>\n',
  ].join('\n')
}
