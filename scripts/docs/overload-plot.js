// node scripts/docs/overload-plot.js [FILE]: draws the section "Overload" of docs/reference/benchmarks.md as an
// SVG image.
import { readFileSync, writeFileSync } from 'node:fs'

const ROW_HEIGHT = 22
const GROUP_GAP = 12
const TOP = 64
const COLOURS = { met: '#0b62a4', other: '#999' }

const sections = readFileSync('docs/reference/benchmarks.md', 'utf8').split('\n## ')
const section = sections.find((text) => text.startsWith('Overload\n'))
const [, ...rows] = section.match(/^\| .*/gm).map((line) => {
  const [, group, settings, , , goodput, verdict] = line.split('|').map((cell) => cell.trim())
  return {
    group,
    settings: settings.replaceAll('`', ''),
    share: Number.parseFloat(goodput),
    colour: COLOURS[verdict] ?? COLOURS.other,
  }
})
const groups = [...new Set(rows.map(({ group }) => group))]
const height = TOP + rows.length * ROW_HEIGHT + groups.length * GROUP_GAP
const xOf = (share) => Math.round(460 + 250 * share)
const percent = (share) => `${Math.round(100 * share)} %`

const axis = [0, 0.5, 1].flatMap((share) => [
  `<path d="M${xOf(share)} ${TOP - 8}V${height - 8}" stroke="${share === 0 ? '#222' : '#ddd'}"/>`,
  `<text x="${xOf(share)}" y="${TOP - 16}" text-anchor="middle">${percent(share)}</text>`,
])
const bars = rows.flatMap(({ group, settings, share, colour }, index) => {
  const y = TOP + index * ROW_HEIGHT + groups.indexOf(group) * GROUP_GAP
  const startsGroup = group !== rows[index - 1]?.group
  return [
    ...(startsGroup ? [`<text x="10" y="${y + 12}" font-weight="bold">${group}</text>`] : []),
    `<text x="195" y="${y + 12}">${settings}</text>`,
    `<rect x="${xOf(0)}" y="${y}" width="${xOf(share) - xOf(0)}" height="15" fill="${colour}"/>`,
    `<text x="800" y="${y + 12}" text-anchor="end">${percent(share)}</text>`,
  ]
})
const title = 'Calls that succeed in time at twice the capacity, as a share of the capacity'
const lines = [
  `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 810 ${height}" font-family="sans-serif" font-size="13">`,
  `<title>${title}</title>`,
  '<rect width="100%" height="100%" fill="#fff"/>',
  `<text x="10" y="22" font-weight="bold">${title}</text>`,
  `<text x="10" y="42" fill="${COLOURS.met}">Recommended settings are in blue</text>`,
  ...axis,
  ...bars,
  '</svg>',
]
writeFileSync(process.argv[2] ?? 'docs/images/surviving-overload.svg', `${lines.join('\n')}\n`)
