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
        .filter((cells) => /^[\d.]+$/.test(cells[column]))
        .map((cells) => ({
          anchor: anchorOf(section),
          row: cells[0],
          title,
          other: other.startsWith('this') ? cells[0] : other,
          ratio: cells[column],
        }))
    })
  }),
)

it('each ratio of the summary is a figure of the section that it links to', () => {
  expect(summary.length).toBeGreaterThan(10)
  for (const { anchor, ratio } of summary) {
    const section = sections.find((text) => anchorOf(text) === anchor)
    expect(section?.match(/\d+\.\d+/g), anchor).toContain(ratio)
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
])('%s has the figures of the page, to two digits', (readme, heading) => {
  /** The lowest and the highest ratio of these rows, or one number if they are equal. */
  const range = (anchor, row, title) => {
    const found = ratios
      .filter((one) => anchor.test(one.anchor) && row.test(one.row) && title.test(one.title))
      .map(({ ratio }) => Number(ratio))
    return [...new Set([Math.min(...found), Math.max(...found)].map((ratio) => Number(ratio.toPrecision(2))))]
  }
  const smallObject = (peer) =>
    Number(
      Number(
        ratios.find(({ anchor, other }) => anchor === 'rpc' && other.startsWith(peer)).ratio,
      ).toPrecision(2),
    )

  const table = readFileSync(readme, 'utf8').split(heading)[1].split('\n## ')[0]
  const figures = [...table.matchAll(/\*\*([\d.]+)\*\*/g)].map(([, figure]) => Number(figure))
  expect(figures).toEqual([
    smallObject('Moleculer'),
    smallObject('NestJS'),
    ...range(/^message-queue$/, /durable, confirmed, 1 KiB/, /RabbitMQ/),
    ...range(/^message-queue-on-a-cluster$/, /at the leader/, /RabbitMQ/),
    ...range(/^coordination$/, /^(set|create|multi), 1 server/, /ZooKeeper/),
    ...range(/^saga$/, /^DBOS/, /16/),
    ...range(/^transactions-over/, /^two plain commits/, /16/),
  ])
})

it('the plot shows the present summary', () => {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-plot-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const plot = join(directory, 'plot.svg')
  execFileSync(process.execPath, ['scripts/docs/benchmark-plot.js', plot])
  expect(readFileSync('docs/images/benchmarks.svg', 'utf8')).toBe(readFileSync(plot, 'utf8'))
})
