import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

const [introduction, ...sections] = readFileSync('docs/reference/benchmarks.md', 'utf8').split('\n## ')

const anchorOf = (section) => section.split('\n')[0].toLowerCase().replaceAll(' ', '-')
const summary = [...introduction.matchAll(/\(#([\w-]+)\).* (peer|limit) \| ([\d.]+) \|$/gm)].map(
  ([, anchor, kind, ratio]) => ({ anchor, kind, ratio }),
)

/** Every cell in a column such as "fenbu ÷ etcd" or "fenbu ÷ this", in which "this" is the first cell of the row. */
const ratios = sections.flatMap((section) =>
  (section.match(/(^\|.*\n)+/gm) ?? []).flatMap((table) => {
    const [head, , ...rows] = table
      .trim()
      .split('\n')
      .map((line) =>
        line
          .slice(1, -1)
          .split('|')
          .map((cell) => cell.trim()),
      )
    return head.flatMap((title, column) => {
      const [, other] = /^fenbu ÷ (.*)/.exec(title) ?? []
      if (other === undefined) return []
      return rows
        .filter((cells) => /^[\d.]+( \(.+\))?$/.test(cells[column]))
        .map((cells) => ({
          anchor: anchorOf(section),
          row: cells[0],
          title,
          other: other.startsWith('this') ? cells[0] : other,
          cell: cells[column],
          ratio: cells[column].split(' ')[0],
        }))
    })
  }),
)

it('each ratio of the summary is a figure of the section that it links to', () => {
  expect(summary.length).toBeGreaterThan(10)
  for (const { anchor, ratio } of summary) {
    const section = sections.find((text) => anchorOf(text) === anchor)
    expect(section?.match(/\d+(\.\d+)?/g), anchor).toContain(ratio)
  }
})

it('the summary has every row in which a peer is faster', () => {
  const isPeer = (name) => !/bare|raw TCP|by hand|plain commit|fdatasync|empty|^fenbu/.test(name)
  const losses = (rows) =>
    rows
      .filter(({ ratio }) => Number(ratio) < 1)
      .map(({ anchor, ratio }) => `${anchor} ${ratio}`)
      .sort()
  expect(ratios.length).toBeGreaterThan(50)
  expect(losses(summary.filter(({ kind }) => kind === 'peer'))).toEqual(
    losses(ratios.filter(({ other }) => isPeer(other))),
  )
})

it.each([
  ['README.md', '## Performance'],
  ['README.zh-CN.md', '## 性能'],
])('%s has the figures of the page, with their ranges', (readme, heading) => {
  const cellOf = (anchor, row, title = '') =>
    ratios.find((one) => one.anchor === anchor && one.row.startsWith(row) && one.title.includes(title)).cell

  const table = readFileSync(readme, 'utf8').split(heading)[1].split('\n## ')[0]
  const figures = [...table.matchAll(/\*\*([\d.]+)\*\* (\(.+\))/g)].map(
    ([, ratio, range]) => `${ratio} ${range}`,
  )
  expect(figures).toEqual([
    cellOf('rpc', 'Moleculer'),
    cellOf('message-queue', 'durable, confirmed, 1 KiB'),
    cellOf('workflows', 'DBOS'),
    cellOf('job-queue', 'graphile-worker with batching'),
    cellOf('distant-engines', 'drain, 32'),
    cellOf('distant-engines', 'new messages, 32'),
    cellOf('distant-engines', 'one key, 32'),
  ])
})

it.each([
  ['benchmarks.svg', 'benchmark-plot.js'],
  ['surviving-overload.svg', 'overload-plot.js'],
])('%s shows the present figures', (image, script) => {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-plot-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const plot = join(directory, 'plot.svg')
  execFileSync(process.execPath, [`scripts/docs/${script}`, plot])
  expect(readFileSync(`docs/images/${image}`, 'utf8')).toBe(readFileSync(plot, 'utf8'))
})
