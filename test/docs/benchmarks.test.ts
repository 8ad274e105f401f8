import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

const [introduction, ...sections] = readFileSync('docs/reference/benchmarks.md', 'utf8').split('\n## ')

it('each ratio of the summary is a figure of the section that it links to', () => {
  const rows = [...introduction.matchAll(/\(#([\w-]+)\).* ([\d.]+) \|$/gm)]
  expect(rows.length).toBeGreaterThan(10)
  for (const [, anchor, ratio] of rows) {
    const section = sections.find((text) => text.split('\n')[0].toLowerCase().replaceAll(' ', '-') === anchor)
    expect(section?.match(/\d+\.\d+/g), anchor).toContain(ratio)
  }
})

it('the plot shows the present summary', () => {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-plot-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const plot = join(directory, 'plot.svg')
  execFileSync(process.execPath, ['scripts/docs/benchmark-plot.js', plot])
  expect(readFileSync('docs/images/benchmarks.svg', 'utf8')).toBe(readFileSync(plot, 'utf8'))
})
