import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { textPlot } from '../../scripts/cap/plots.js'
import { markdownTable } from '../../scripts/cap/tables.js'

it('npm run cap says why its AP map loses nothing', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['scripts/cap.js'])
  expect(stdout).toMatch(/AP map .* 0 \/ \d+.*its writes have disjoint keys/s)
})

it('npm run cap shows the trade-off that the page on CAP describes', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-cap-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const svg = join(folder, 'cap.svg')
  const { stdout } = await promisify(execFile)(process.execPath, ['scripts/cap.js', '--json', '--svg', svg])
  const { modes, times } = JSON.parse(stdout)
  const of = (name: string) => modes.find(({ mode }) => mode === name)

  for (const { mode, majority, minority, lostUpdates } of modes) {
    expect(minority.writes, mode).toBe(mode.startsWith('AP') ? 1 : 0)
    expect(majority.writes, mode).toBeGreaterThan(0.8)
    expect(lostUpdates > 0, mode).toBe(mode === 'AP register')
  }
  expect(of('CP linearizable')).toMatchObject({ majority: { stalenessMs: 0 }, minority: { reads: 0 } })
  expect(of('CP bounded staleness').minority.reads).toBeGreaterThan(0)
  expect(of('CP bounded staleness').minority.stalenessMs).toBeLessThanOrEqual(2_000)
  expect(of('CP local').minority.reads).toBe(1)
  expect(textPlot(modes, times)).toMatch(/AP counter +3 servers +█{17} +█{17}/)

  const advice = 'run npm run cap -- --write'
  expect(await readFile('docs/concepts/cap.md', 'utf8'), advice).toContain(markdownTable(modes, 'en'))
  expect(await readFile('docs/zh-CN/concepts/cap.md', 'utf8'), advice).toContain(markdownTable(modes, 'zh'))
  expect(await readFile('docs/images/cap.svg', 'utf8'), advice).toBe(await readFile(svg, 'utf8'))
})
