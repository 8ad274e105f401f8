// node scripts/docs/benchmark-plot.js [FILE]: draws the summary of docs/reference/benchmarks.md as an SVG image.
import { readFileSync, writeFileSync } from 'node:fs'

const ROW_HEIGHT = 22
const TOP = 40
const COLOURS = { peer: '#0b62a4', limit: '#767676' }

const [introduction] = readFileSync('docs/reference/benchmarks.md', 'utf8').split('\n## ')
const rows = [...introduction.matchAll(/^\| \[(.+)\]\(#.+\) \| (.+) \| (peer|limit) \| ([\d.]+) \|$/gm)]
const height = TOP + rows.length * ROW_HEIGHT + 10
const xOf = (ratio) => Math.round(730 + 130 * Math.log10(ratio))

const axis = [0.1, 1, 10, 100].flatMap((ratio) => [
  `<path d="M${xOf(ratio)} ${TOP - 8}V${height - 8}" stroke="${ratio === 1 ? '#222' : '#ddd'}"/>`,
  `<text x="${xOf(ratio)}" y="${TOP - 16}" text-anchor="middle">${ratio}×</text>`,
])
const bars = rows.flatMap(([, workload, other, kind, ratio], index) => {
  const y = TOP + index * ROW_HEIGHT
  const left = Math.min(xOf(1), xOf(Number(ratio)))
  const right = Math.max(xOf(1), xOf(Number(ratio)))
  return [
    `<text x="10" y="${y + 12}">${workload} ÷ ${other}</text>`,
    `<rect x="${left}" y="${y}" width="${right - left}" height="15" fill="${COLOURS[kind]}"/>`,
    `<text x="${right + 5}" y="${y + 12}">${ratio}</text>`,
  ]
})
const lines = [
  `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1020 ${height}" font-family="sans-serif" font-size="13">`,
  '<title>Speed of fenbu relative to peers and limits</title>',
  '<rect width="100%" height="100%" fill="#fff"/>',
  `<text x="10" y="${TOP - 16}" font-weight="bold">Ratio of speeds: peers in blue, limits in grey</text>`,
  ...axis,
  ...bars,
  '</svg>',
]
writeFileSync(process.argv[2] ?? 'docs/images/benchmarks.svg', `${lines.join('\n')}\n`)
